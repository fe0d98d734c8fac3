const { setImmediate } = globalThis as { setImmediate?: (task: () => void) => void };

/** A hidden tab delays timers by a second or a minute, but not messages. */
function afterMessage(task: () => void): void {
  // jsdom has neither this class nor `setImmediate`.
  if (typeof MessageChannel !== 'function') {
    setTimeout(task);
    return;
  }
  const { port1, port2 } = new MessageChannel();
  port1.addEventListener('message', () => {
    port1.close();
    task();
  });
  port1.start();
  port2.postMessage(0);
}

/** Runs a task when everything that is due now has run, so that what comes in one turn goes out together. */
export const endOfTurn: (task: () => void) => void = setImmediate ?? afterMessage;

/** However often the result is called in a turn, the task runs once at its end. */
export function oncePerTurn(task: () => void): () => void {
  let isDue = false;
  return () => {
    if (isDue) return;
    isDue = true;
    endOfTurn(() => {
      isDue = false;
      task();
    });
  };
}
