// What the generated pages of `docs/` describe. Not loaded by the command itself.

export { cliErrors } from './common/errors.ts';
export { shellErrors } from './common/shell-errors.ts';
export { program } from './main.ts';
export { autoRecoveryProcessConfigSchema } from './members/autorecovery-config.ts';
export { bookieProcessConfigSchema } from './members/bookie-process-config.ts';
export { brokerProcessConfigSchema } from './members/broker-config.ts';
export { otherVariables } from './members/settings.ts';
export { standaloneConfigSchema } from './members/standalone-config.ts';
export { shellProgram } from './tools/shell/shell-program.ts';
