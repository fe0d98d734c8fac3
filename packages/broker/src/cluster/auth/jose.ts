let loading: Promise<typeof import('jose')> | undefined;

/** The library is loaded with the first token, so no start waits for it. Later tokens do not go through the module loader again. */
export function loadJose(): Promise<typeof import('jose')> {
  loading ??= import('jose');
  return loading;
}
