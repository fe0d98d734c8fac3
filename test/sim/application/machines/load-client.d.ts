/** Evaluates `@daybook/client` anew with these globals. scripts/bundle-simulated-client.mjs writes this module. */
export function loadClient(globals: object): typeof import('@daybook/client') & typeof import('@daybook/client/tokens');
