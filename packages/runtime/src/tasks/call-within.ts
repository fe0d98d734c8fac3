import { createContext, Script } from 'node:vm';

const script = new Script('call()');

/** Calls what may take years for some input, and ends it after this time, in which nobody else gets anything. Then it throws an error that says so. */
export function callWithin<T>(timeMaxMs: number, call: () => T): T {
  try {
    return script.runInContext(createContext({ call }), { timeout: timeMaxMs }) as T;
  } catch (error) {
    if ((error as { code?: unknown } | undefined)?.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
    throw new Error(`timed out after ${timeMaxMs} ms`, { cause: error });
  }
}
