import { AdoptedProcess } from './adopted-process.ts';
import { ChildProgram, daybookIn, pause, until } from './processes.ts';

export type Role = 'zookeeper' | 'bookie' | 'broker' | 'autorecovery' | 'standalone' | 'other';
/** A program and its arguments. The program `daybook` stands for Daybook's command. */
export type Command = readonly string[];
export type Settings = Record<string, string | number | boolean>;

export interface MemberPlan {
  readonly role: Role;
  readonly name: string;
  /** `host:port` of its HTTP server, or of ZooKeeper's clients. */
  readonly address?: string;
  /** A function gets the number of the start, from 1. */
  readonly command: Command | ((life: number) => Command | Promise<Command>);
  /** They become `--set` flags. */
  readonly settings?: Readonly<Settings>;
  /** By default, it is ready once it has printed Daybook's line that says so. */
  readonly isReady?: (member: Member) => boolean | Promise<boolean>;
  /** A start that fails with such output is repeated for a minute, as a service manager would do it. */
  readonly retriesOn?: RegExp;
  /** Replaces the checkout's `daybook.js`. */
  readonly daybook?: Command;
  /** Runs the command under another program, such as `setpriv`. */
  readonly wrap?: (command: Command) => Command;
}

const startMsMax = 300_000;
const retryMsMax = 60_000;

/** One process of a cluster. It keeps its ports and data from one start to the next. */
export class Member {
  readonly role: Role;
  readonly name: string;
  readonly address: string;
  /** A change applies from the next start. */
  readonly settings: Settings;
  /** The ends that nobody asked for. */
  readonly crashes: string[] = [];
  readonly #plan: MemberPlan;
  #process: ChildProgram | AdoptedProcess | undefined;
  #livesCount = 0;
  #mayEnd = true;
  #isRetired = false;

  constructor(plan: MemberPlan) {
    this.role = plan.role;
    this.name = plan.name;
    this.address = plan.address ?? '';
    this.settings = { ...plan.settings };
    this.#plan = plan;
  }

  get url(): string {
    return `http://${this.address}`;
  }

  get pid(): number {
    return this.#process?.pid ?? -1;
  }

  get isRunning(): boolean {
    return this.#process?.isRunning === true;
  }

  /** The end of what its latest process has printed. */
  get output(): string {
    return this.#process?.output ?? '';
  }

  /** Resolves when the process that {@link start} began has ended, by whatever cause. */
  async ended(): Promise<void> {
    if (this.#process instanceof ChildProgram) await this.#process.ended();
  }

  /** Takes a process that runs already as its first one. */
  adopt(pid: number): this {
    this.#process = new AdoptedProcess(pid);
    return this;
  }

  /** Resolves to the milliseconds until it was ready. `checkout` is the root of another copy of Daybook, and `flags` apply to this start only. */
  async start(checkout?: string, ...flags: string[]): Promise<number> {
    const startMs = performance.now();
    for (;;) {
      const program = await this.#spawn(checkout, flags);
      if (await this.#becomesReady(program)) return performance.now() - startMs;
      const isRetried = this.#plan.retriesOn?.test(program.output) === true && performance.now() - startMs < retryMsMax;
      if (!isRetried) throw new Error(`${this.name} did not start: ${program.output}`);
      await pause(500);
    }
  }

  /** Shuts it down gracefully if it runs, and calls {@link start}. */
  async restart(checkout?: string, ...flags: string[]): Promise<void> {
    await this.stop();
    await this.start(checkout, ...flags);
  }

  /** Starts a command that is expected to exit, and waits for that. */
  async runToEnd(limitMs = 120_000): Promise<ChildProgram> {
    const program = await this.#spawn(undefined, []);
    await this.#untilEnded(limitMs);
    return program;
  }

  /** Sends SIGTERM. If the process outlasts the limit, it is killed and the call rejects. */
  async stop(limitMs = 60_000): Promise<void> {
    this.#mayEnd = true;
    this.#process?.signal('SIGTERM');
    await this.#untilEnded(limitMs);
  }

  async kill9(): Promise<void> {
    this.#mayEnd = true;
    await this.#process?.kill9();
  }

  /** Kills it and refuses every later start, including one that is under way. */
  retire(): Promise<void> {
    this.#isRetired = true;
    return this.kill9();
  }

  /** Its connections stay open, but it answers nothing. */
  pause(): void {
    this.#process?.signal('SIGSTOP');
  }

  resume(): void {
    this.#process?.signal('SIGCONT');
  }

  async #spawn(checkout: string | undefined, flags: readonly string[]): Promise<ChildProgram> {
    const { command, daybook = daybookIn(), wrap = (words) => words } = this.#plan;
    const [first = '', ...rest] = typeof command === 'function' ? await command(++this.#livesCount) : command;
    await this.kill9();
    if (this.#isRetired) throw new Error(`${this.name} cannot start, because its cluster has ended`);
    const ownCommand = checkout === undefined ? daybook : daybookIn(checkout);
    const settings = Object.entries(this.settings).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
    const [file = '', ...words] = wrap([...(first === 'daybook' ? ownCommand : [first]), ...rest, ...settings, ...flags]);
    const program = new ChildProgram(file, words);
    this.#process = program;
    void program.ended().then(() => {
      if (this.#mayEnd || this.#process !== program) return;
      this.crashes.push(`${this.name} ended by itself (${program.exitCode}): ${program.output.slice(-800)}`);
    });
    return program;
  }

  /** Resolves to false if the program exits first. */
  async #becomesReady(program: ChildProgram): Promise<boolean> {
    const { isReady = () => program.output.includes(' is ready: ') } = this.#plan;
    const startMs = performance.now();
    while (program.isRunning && !(await isReady(this))) {
      const waitedMs = performance.now() - startMs;
      if (waitedMs > startMsMax) throw new Error(`${this.name} is not ready after ${startMsMax} ms: ${program.output}`);
      // A slow start is asked less often, so that the questions do not slow it further.
      await pause(Math.min(Math.max(10, waitedMs / 50), 200));
    }
    this.#mayEnd = !program.isRunning;
    return program.isRunning;
  }

  async #untilEnded(limitMs: number): Promise<void> {
    try {
      await until(`${this.name} has exited`, limitMs, () => !this.isRunning);
    } catch (cause) {
      await this.kill9();
      throw new Error(`${this.name} has not exited after ${limitMs} ms: ${this.output}`, { cause });
    }
  }
}
