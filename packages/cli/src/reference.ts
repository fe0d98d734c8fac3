// What the generated pages of `docs/` describe. Not loaded by the command itself.

export { cliErrors } from './common/errors.js';
export { shellErrors } from './common/shell-errors.js';
export { program } from './main.js';
export { autoRecoveryProcessConfigSchema } from './members/autorecovery-config.js';
export { bookieProcessConfigSchema } from './members/bookie-process-config.js';
export { brokerProcessConfigSchema } from './members/broker-config.js';
export { otherVariables } from './members/settings.js';
export { standaloneConfigSchema } from './members/standalone-config.js';
export { shellProgram } from './tools/shell/shell-program.js';
