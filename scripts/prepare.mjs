// Builds the product before npm packs it: for `npm pack`, and for an install from a git URL or a folder.
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { build, install, logToStandardError, requireSupportedSystem, root } from './steps.mjs';

const { INIT_CWD: startFolder = root, npm_command: command, npm_config_global: global } = process.env;
const isInCheckout = `${realpathSync(startFolder)}/`.startsWith(`${root}/`);
const isBuilt = existsSync(join(root, 'packages/cli/bundle/site'));

// npm also runs `prepare` when a developer installs dependencies or types `npx daybook` in the checkout.
const isNeeded = !isInCheckout || global === 'true' || ['pack', 'publish', 'link'].includes(command) || (command === 'exec' && !isBuilt);
if (isNeeded) {
  requireSupportedSystem();
  // `npm pack` prints the name of the archive on standard output.
  logToStandardError();
  const hasTools = existsSync(join(root, 'node_modules/typescript')) && existsSync(join(root, 'node_modules/@daybook/runtime'));
  process.exitCode = (hasTools ? 0 : await install()) || (await build());
}
