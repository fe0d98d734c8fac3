import { join } from 'node:path';
import { isZooKeeperServing } from '@daybook/metadata/internal';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort } from '@daybook/runtime/testing';
import { type Command, Member, type MemberPlan, type Role } from './member.ts';
import { type ChildProgram, isHealthy, temporaryFolder, until } from './processes.ts';

/** Chaos runs kill the members of a cluster in this order. */
export const killOrder = [
  ['broker', 0],
  ['bookie', 0],
  ['broker', 1],
  ['bookie', 1],
  ['zookeeper', 0],
  ['bookie', 2],
] as const;

/** `daybook` and `wrap` apply to every member. */
export interface ClusterOptions extends Pick<MemberPlan, 'daybook' | 'wrap'> {
  readonly log?: (line: string) => void;
  /** The members' data goes there, and stays. By default, it goes to a temporary folder, which `end` removes. */
  readonly folder?: string;
}

export interface ServerOptions extends Partial<Pick<MemberPlan, 'name' | 'settings' | 'isReady' | 'retriesOn' | 'wrap'>> {
  readonly flags?: readonly string[];
  /** The default is {@link Cluster.metadata}. */
  readonly metadata?: string;
  /** The port of a bookie's ledger protocols, or of another server's HTTP. The default is a free one. */
  readonly port?: number;
}

export const zooKeeperServes = ({ address }: Member): Promise<boolean> => isZooKeeperServing(Number(address.split(':').at(-1)));

/** Real processes on loopback that end together. The `add` methods plan a member without starting it. */
export class Cluster {
  readonly folder: string;
  readonly members: Member[] = [];
  protected readonly log: (line: string) => void;
  readonly #defaults: Pick<MemberPlan, 'daybook' | 'wrap'>;
  readonly #removeFolder: () => void;
  readonly #killed: Member[] = [];
  #hasEnded = false;

  constructor({ log = () => {}, folder, ...defaults }: ClusterOptions = {}) {
    const { path, remove } = folder === undefined ? temporaryFolder() : { path: folder, remove: () => {} };
    this.folder = path;
    this.log = log;
    this.#removeFolder = remove;
    this.#defaults = defaults;
  }

  withRole(role: Role): Member[] {
    return this.members.filter((member) => member.role === role);
  }

  get brokers(): Member[] {
    return this.withRole('broker');
  }

  get bookies(): Member[] {
    return this.withRole('bookie');
  }

  get zooKeeper(): Member {
    const [zooKeeper] = this.withRole('zookeeper');
    if (zooKeeper === undefined) throw new Error('the cluster has no ZooKeeper');
    return zooKeeper;
  }

  /** The `--metadata` of its servers and of tools. */
  get metadata(): string {
    return `zk://${this.zooKeeper.address}/daybook`;
  }

  add(plan: Omit<MemberPlan, 'name'> & { readonly name?: string }): Member {
    const member = new Member({ ...this.#defaults, name: this.#nextName(plan.role), ...plan });
    this.members.push(member);
    if (this.#hasEnded) void member.retire();
    return member;
  }

  async startZooKeeper(): Promise<void> {
    const server = await ZooKeeperServer.start({ dataDirectory: join(this.folder, 'zookeeper') });
    if (this.#hasEnded) return await server.stop();
    this.add({ role: 'zookeeper', address: server.address, command: server.command, isReady: zooKeeperServes }).adopt(server.pid as number);
  }

  /** Its data is in the subfolder that has its name. */
  async addBookie({ port, metadata = this.metadata, flags = [], ...plan }: ServerOptions = {}): Promise<Member> {
    const httpPort = await freePort();
    const ports = ['--port', String(port ?? (await freePort())), '--http-port', String(httpPort)];
    const name = plan.name ?? this.#nextName('bookie');
    const command = ['daybook', 'bookie', '--metadata', metadata, '--data', join(this.folder, name), ...ports, ...flags];
    return this.add({ ...plan, role: 'bookie', name, address: `127.0.0.1:${httpPort}`, command });
  }

  addBroker({ metadata = this.metadata, ...options }: ServerOptions = {}): Promise<Member> {
    return this.#addServer('broker', options, (port) => ['--metadata', metadata, '--port', port]);
  }

  addAutoRecovery({ metadata = this.metadata, ...options }: ServerOptions = {}): Promise<Member> {
    return this.#addServer('autorecovery', options, (port) => ['--metadata', metadata, '--http-port', port]);
  }

  addStandalone(options: Omit<ServerOptions, 'metadata'> = {}): Promise<Member> {
    return this.#addServer('standalone', options, (port, name) => ['--port', port, '--data', join(this.folder, name)]);
  }

  /** Starts planned members side by side. */
  startAll(members: readonly (Member | Promise<Member>)[]): Promise<Member[]> {
    return Promise.all(
      members.map(async (planned) => {
        const member = await planned;
        await member.start();
        return member;
      }),
    );
  }

  /** Runs a command to its end, whatever its exit code. */
  run(command: Command, limitMs?: number): Promise<ChildProgram> {
    return this.add({ role: 'other', command }).runToEnd(limitMs);
  }

  /** Like {@link run}, but it rejects with the output if the command fails. */
  async succeed(command: Command, limitMs?: number): Promise<void> {
    const { exitCode, output } = await this.run(command, limitMs);
    if (exitCode !== 0) throw new Error(`a command ended with ${exitCode}: ${output}`);
  }

  /** Sends SIGKILL to a member, which {@link restartKilled} starts again. Returns the moment of the kill. */
  kill(role: Role, index: number): number {
    const member = this.withRole(role)[index];
    if (!member?.isRunning) throw new Error(`${role} ${index + 1} is not running: ${member?.output}`);
    this.#killed.push(member);
    void member.kill9();
    this.log(`${member.name} (pid ${member.pid}) is killed`);
    return performance.now();
  }

  async restartKilled(): Promise<void> {
    for (const { name } of await this.startAll(this.#killed.splice(0))) this.log(`${name} is started again`);
    await this.untilHealthy();
  }

  async untilBrokersAreHealthy(limitMs: number): Promise<void> {
    for (const { url } of this.brokers) await until(`${url} is healthy`, limitMs, () => isHealthy(url));
  }

  /** Waits until every broker stores messages and every bookie is registered. */
  async untilHealthy(): Promise<void> {
    try {
      await this.untilBrokersAreHealthy(30_000);
      await until('all bookies are registered', 30_000, async () => {
        const { bookies } = (await this.call('GET', 'bookies/all')) as { bookies: unknown[] };
        return bookies.length === this.bookies.length;
      });
    } catch (error) {
      this.printLogs();
      throw error;
    }
  }

  socketUrls(path: string): string[] {
    return this.brokers.map(({ address }) => `ws://${address}/ws/v2/${path}`);
  }

  /** Makes a REST call to any broker that answers. A relative path lies below `/admin/v2`. */
  async call(method: string, path: string, body?: string): Promise<unknown> {
    let failure: unknown;
    for (const broker of this.brokers) {
      try {
        const url = `${broker.url}${path.startsWith('/') ? '' : '/admin/v2/'}${path}`;
        const content = body === undefined ? {} : { body, headers: { 'content-type': 'application/json' } };
        const response = await fetch(url, { method, signal: AbortSignal.timeout(10_000), ...content });
        const text = await response.text();
        if (response.ok) return text === '' ? undefined : JSON.parse(text);
        failure = new Error(`${method} ${url}: ${response.status} ${text}`);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  printLogs(): void {
    for (const { name, isRunning, output } of this.members) {
      this.log(`${name} ${isRunning ? 'is running' : 'has exited'}. Last output:\n${output.slice(-4000)}`);
    }
  }

  /** Kills every member for good. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    await Promise.all(this.members.map((member) => member.retire()));
    this.#removeFolder();
  }

  #nextName(role: Role): string {
    return `${role}-${this.withRole(role).length + 1}`;
  }

  async #addServer(role: Role, { port, flags = [], ...plan }: ServerOptions, place: (port: string, name: string) => string[]): Promise<Member> {
    const httpPort = port ?? (await freePort());
    const name = plan.name ?? this.#nextName(role);
    return this.add({
      ...plan,
      role,
      name,
      address: `127.0.0.1:${httpPort}`,
      command: ['daybook', role, ...place(String(httpPort), name), ...flags],
    });
  }
}
