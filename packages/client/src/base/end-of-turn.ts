const { setImmediate } = globalThis as { setImmediate?: (task: () => void) => void };

/** Runs a task when everything that is due now has run, so that what comes in one turn goes out together. */
export const endOfTurn: (task: () => void) => void = setImmediate ?? ((task) => void setTimeout(task, 0));
