import { getPriority, setPriority } from 'node:os';
import { parentPort, Worker } from 'node:worker_threads';
import { DaybookError, type Retry } from '../base/errors.ts';

/** Functions whose arguments and results can be cloned. Each must end by itself. */
export type WorkerTasks = Readonly<Record<string, (...args: never[]) => unknown>>;

interface Call {
  readonly name: string;
  readonly args: readonly unknown[];
}

interface Job extends Call {
  resolve(value: unknown): void;
  reject(error: Error): void;
}

type Reply = { readonly value: unknown } | { readonly error: Error; readonly coded: { code: string; retry: Retry } | undefined };

interface Thread {
  readonly worker: Worker;
  running: { readonly owner: string; readonly job: Job } | undefined;
  idleTimer: NodeJS.Timeout | undefined;
}

const threadsMax = 2;
const idleMs = 10_000;
/** A task that needs more fails alone. The stack is as large as the main thread's. */
const resourceLimits = { maxOldGenerationSizeMb: 256, maxYoungGenerationSizeMb: 8, stackSizeMb: 1 };

/**
 * Runs CPU work that cannot be sliced on a few threads, which start on demand and end when idle. Owners take turns, and
 * each uses one thread at a time. The script calls {@link serveTasks}.
 */
export class WorkerPool<Tasks extends WorkerTasks> {
  readonly #script: URL;
  /** In the order in which the owners get a thread. An owner stays here while its job runs. */
  readonly #queues = new Map<string, Set<Job>>();
  readonly #threads = new Set<Thread>();

  constructor(script: URL) {
    this.#script = script;
  }

  run<Name extends keyof Tasks & string>(owner: string, name: Name, ...args: Parameters<Tasks[Name]>): Promise<Awaited<ReturnType<Tasks[Name]>>> {
    return new Promise((resolve, reject) => {
      this.#queues.set(owner, (this.#queues.get(owner) ?? new Set()).add({ name, args, resolve: resolve as Job['resolve'], reject }));
      this.#assign();
    });
  }

  #assign(): void {
    for (const [owner, jobs] of this.#queues) {
      const threads = [...this.#threads];
      if (threads.some(({ running }) => running?.owner === owner)) continue;
      const thread = threads.find(({ running }) => running === undefined) ?? (threads.length < threadsMax ? this.#start() : undefined);
      if (thread === undefined) return;
      const [job] = jobs as unknown as [Job];
      thread.running = { owner, job };
      clearTimeout(thread.idleTimer);
      thread.worker.ref();
      // Cloning a view would copy its whole buffer.
      const args = job.args.map((arg) => (arg instanceof Uint8Array ? new Uint8Array(arg) : arg));
      thread.worker.postMessage({ name: job.name, args }, args.flatMap(ownBufferOf));
    }
  }

  #start(): Thread {
    const worker = new Worker(this.#script, { resourceLimits, execArgv: [] });
    const thread: Thread = { worker, running: undefined, idleTimer: undefined };
    this.#threads.add(thread);
    worker.on('message', (reply: Reply) => {
      worker.unref();
      thread.idleTimer = setTimeout(() => this.#threads.delete(thread) && void worker.terminate(), idleMs).unref();
      this.#finish(thread, reply);
    });
    worker.on('error', (error: Error) => {
      this.#threads.delete(thread);
      this.#finish(thread, { error, coded: undefined });
    });
    return thread;
  }

  #finish(thread: Thread, reply: Reply): void {
    if (thread.running === undefined) return;
    const { owner, job } = thread.running;
    thread.running = undefined;
    const jobs = this.#queues.get(owner) as Set<Job>;
    jobs.delete(job);
    this.#queues.delete(owner);
    if (jobs.size > 0) this.#queues.set(owner, jobs);
    if ('value' in reply) job.resolve(asBuffer(reply.value));
    else job.reject(reply.coded === undefined ? reply.error : new DaybookError(reply.coded.code, reply.coded.retry, reply.error.message));
    this.#assign();
  }
}

/** The body of a {@link WorkerPool}'s script. Bytes arrive as a `Buffer` if they are a whole argument or result. */
export function serveTasks(tasks: WorkerTasks): void {
  yieldToEventLoop();
  const answer = async ({ name, args }: Call): Promise<void> => {
    try {
      const value = await tasks[name]?.(...(args.map(asBuffer) as never[]));
      parentPort?.postMessage({ value }, ownBufferOf(value));
    } catch (error) {
      parentPort?.postMessage({ error, coded: error instanceof DaybookError ? { code: error.code, retry: error.retry } : undefined });
    }
  };
  parentPort?.on('message', (call: Call) => void answer(call));
}

/** When cores are scarce, the event loop goes first. Only Linux gives each thread a priority of its own. */
function yieldToEventLoop(): void {
  try {
    if (process.platform === 'linux') setPriority(Math.min(19, getPriority() + 10));
  } catch {
    // Some sandboxes forbid it.
  }
}

/** The buffer to move instead of copying it. A small `Buffer` shares its own with others. */
function ownBufferOf(value: unknown): ArrayBuffer[] {
  return value instanceof Uint8Array && value.length > Buffer.poolSize ? [value.buffer as ArrayBuffer] : [];
}

function asBuffer(value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.length) : value;
}
