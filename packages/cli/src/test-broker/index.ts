import { randomBytes } from 'node:crypto';
import { type BrokerConfig, brokerConfigSchema } from '@daybook/broker';
import { loadConfig } from '@daybook/runtime';
import { cliErrors } from '../common/errors.ts';
import { chosenPort } from '../common/free-port.ts';
import { issuerPublicKey, newIssuerKey } from '../common/issuer-keys.ts';
import { newToken } from '../common/key-folder.ts';
import { withKeysRead } from '../members/broker-keys.ts';
import { durationMs } from './duration.ts';
import { Faults } from './faults.ts';
import { type MemoryBroker, MemoryWorld, openMemoryBroker } from './memory-broker.ts';
import type { Duration, Fault, FaultOptions, StartOptions, TestDaybook } from './test-daybook.ts';

export type { Duration, Fault, FaultOptions, StartOptions, TestDaybook };

/** Starts a broker in this process, within milliseconds, on a free port. Any number may run side by side. */
export async function startDaybook(options: StartOptions = {}): Promise<TestDaybook> {
  // From programs without types.
  if ((options.memory as boolean | undefined) === false) {
    throw cliErrors.USAGE('a broker inside a test keeps everything in memory: leave out "memory: false", or run "daybook standalone"');
  }
  const one = { managedLedgerDefaultEnsembleSize: 1, managedLedgerDefaultWriteQuorum: 1, managedLedgerDefaultAckQuorum: 1 };
  const settings = { ...one, ...(options.authentication && newCredentials()), ...options.settings };
  const { data: config } = brokerConfigSchema.safeParse(settings);
  // To say what is wrong with them takes longer than a start.
  const checked = config ?? (loadConfig({ schema: brokerConfigSchema, flags: settings }) as BrokerConfig);
  const daybook = await RunningDaybook.start(withKeysRead(checked), options.port ?? 0);
  if (options.apply === undefined) return daybook;
  try {
    const { applyFile } = await import('../tools/apply/apply.ts');
    const { url, adminToken: token } = daybook;
    await applyFile(options.apply, { url, ...(token !== undefined && { token }), allowDataLoss: true }, () => {});
  } catch (error) {
    await daybook.close();
    throw error;
  }
  return daybook;
}

function newCredentials(): object {
  const secret = (): string => randomBytes(32).toString('hex');
  return { authenticationEnabled: true, superUserRoles: ['admin'], adminToken: secret(), tokenSecretKey: `data:;base64,${btoa(secret())}` };
}

/** How often another port is tried when somebody takes a free one before we do. */
const attemptsMax = 10;
/** For consumers in the test's process to answer what came to them. */
const answerMs = 5;

class RunningDaybook implements TestDaybook {
  readonly port: number;
  readonly #config: BrokerConfig;
  readonly #world: MemoryWorld;
  readonly #faults: Faults;
  readonly #issuerKeys = new Map<string, string>();
  #broker: MemoryBroker;
  /** Restarts, one after the other. */
  #restarting: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  private constructor(parts: { config: BrokerConfig; world: MemoryWorld; faults: Faults; port: number; broker: MemoryBroker }) {
    this.#config = parts.config;
    this.#world = parts.world;
    this.#faults = parts.faults;
    this.port = parts.port;
    this.#broker = parts.broker;
  }

  static async start(config: BrokerConfig, wantedPort: number): Promise<RunningDaybook> {
    const world = new MemoryWorld();
    let running: RunningDaybook | undefined;
    const faults = new Faults(() => void running?.restart());
    for (let attempt = 1; ; attempt++) {
      try {
        const port = await chosenPort('127.0.0.1', wantedPort);
        const broker = await openMemoryBroker(world, config, faults, port);
        running = new RunningDaybook({ config, world, faults, port, broker });
        return running;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE' && attempt < attemptsMax) continue;
        world.close();
        throw error;
      }
    }
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  get serviceUrl(): string {
    return this.#broker.serviceUrl;
  }

  get adminToken(): string | undefined {
    return this.#config.adminToken;
  }

  async tokenFor(role: string): Promise<string> {
    this.#checkOpen();
    const key = /^(?:data:[^,]*;base64,)?([^,]+)/.exec(this.#config.tokenSecretKey ?? '')?.[1];
    if (key === undefined) throw cliErrors.USAGE('tokenFor needs startDaybook({ authentication: true })');
    if (typeof role !== 'string') throw cliErrors.USAGE("tokenFor takes the name of a role: tokenFor('billing')");
    return await newToken(role, Buffer.from(key, 'base64'), undefined);
  }

  async issuerKey(tenant: string): Promise<string> {
    this.#checkOpen();
    if (this.adminToken === undefined) throw cliErrors.USAGE('issuerKey needs startDaybook({ authentication: true })');
    const key = this.#issuerKeys.getOrInsertComputed(tenant, () => newIssuerKey(tenant, 'embedded'));
    const { clientOf } = await import('../connection/connection.ts');
    const { admin } = clientOf({ url: this.url, token: this.adminToken });
    await admin.call('PUT', `/admin/v2/tenants/${encodeURIComponent(tenant)}/issuers/embedded`, { publicKey: issuerPublicKey(key) });
    return key;
  }

  async advance(duration: Duration): Promise<void> {
    const ms = durationMs(duration);
    this.#checkOpen();
    await this.#restarting;
    const { time, transactions } = this.#world;
    const activityCount = (): number => this.#faults.deliveredCount + transactions.changesCount;
    let seenCount = -1;
    await time.advance(ms, async () => {
      await time.quiet();
      while (transactions.isAnyRecent || seenCount !== activityCount()) {
        seenCount = activityCount();
        await time.real.sleep(answerMs);
        await time.quiet();
      }
    });
  }

  failNext(fault: Fault, options: FaultOptions = {}): void {
    this.#checkOpen();
    this.#faults.arm(fault, options);
  }

  restart(): Promise<void> {
    this.#checkOpen();
    this.#restarting = this.#restarting.then(() => this.#restart());
    return this.#restarting;
  }

  async #restart(): Promise<void> {
    await this.#broker.kill();
    this.#broker = await openMemoryBroker(
      this.#world,
      { ...this.#config, brokerServicePort: Number(new URL(this.serviceUrl).port) },
      this.#faults,
      this.port,
    );
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#restarting;
    await this.#broker.close();
    this.#world.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw cliErrors.USAGE('this broker was closed: start another one with startDaybook()');
  }
}
