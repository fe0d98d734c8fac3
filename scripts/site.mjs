// npm run site [-- OPTIONS]: builds the documentation as a site into docs/site/dist.
//   --serve    shows it on 127.0.0.1 instead, and each change of a page as it is saved
//   others     go to VitePress: --base /daybook/ for a site that is not at the top of its address
import { join } from 'node:path';
import { install, requireSupportedSystem, root, run } from './steps.mjs';

requireSupportedSystem();
const folder = join(root, 'docs', 'site');
const options = process.argv.slice(2);
const others = options.filter((option) => option !== '--serve');
const code = await install(folder);
if (code !== 0) process.exit(code);
const words = options.includes('--serve') ? ['dev', '--host', '127.0.0.1'] : ['build'];
process.exit(await run(process.execPath, [join(folder, 'node_modules', 'vitepress', 'bin', 'vitepress.js'), ...words, ...others], { cwd: folder }));
