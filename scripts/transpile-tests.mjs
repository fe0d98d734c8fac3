// Transpiles each changed *.test.ts into its project's dist folder, without type checking.
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { root } from './steps.mjs';

/** `tsc -b` does not build tests, so each test refuses to run once its source is newer. */
function staleGuard(sourceFolder) {
  const source = `import.meta.url.replace(/^(.*)\\/dist\\/(.*)\\.js$/, '$1/${sourceFolder}/$2.ts')`;
  const modified = (url) => `statOfStaleGuard(new URL(${url})).mtimeMs`;
  const message = 'This test is older than its source. Run `node scripts/build.mjs`.';
  return `import { statSync as statOfStaleGuard } from 'node:fs'; if (${modified(source)} > ${modified('import.meta.url')}) throw new Error('${message}');`;
}

function testsIn(folder) {
  return readdirSync(folder, { recursive: true })
    .filter((name) => name.endsWith('.test.ts') && !name.includes('node_modules'))
    .map((name) => name.slice(0, -'.ts'.length));
}

/** tsc keeps the output of moved and deleted files, which a test could go on importing. */
function removeOrphans(outbase, outdir) {
  for (const name of existsSync(outdir) ? readdirSync(outdir, { recursive: true }) : []) {
    if (!name.endsWith('.js') || name.startsWith('site/') || existsSync(join(outbase, name.replace(/js$/, 'ts')))) continue;
    for (const stale of [name, '.tsbuildinfo']) rmSync(join(outdir, stale), { force: true });
  }
}

async function transpile(project, sourceFolder) {
  const [outbase, outdir] = [join(root, project, sourceFolder), join(root, project, 'dist')];
  const guard = staleGuard(sourceFolder);
  const names = testsIn(outbase);
  removeOrphans(outbase, outdir);
  const isCurrent = (name) => {
    const built = join(outdir, `${name}.js`);
    return (
      existsSync(built) && statSync(built).mtimeMs >= statSync(join(outbase, `${name}.ts`)).mtimeMs && readFileSync(built, 'utf8').startsWith(guard)
    );
  };
  const changed = names.filter((name) => !isCurrent(name));
  // esbuild leaves an identical output file untouched, which would keep its old time.
  for (const name of changed) rmSync(join(outdir, `${name}.js`), { force: true });
  const entryPoints = changed.map((name) => join(outbase, `${name}.ts`));
  await build({ entryPoints, outbase, outdir, platform: 'node', target: 'node20', sourcemap: true, banner: { js: guard }, logLevel: 'error' });
}

const packages = readdirSync(join(root, 'packages')).filter((name) => existsSync(join(root, 'packages', name, 'src')));
for (const name of packages) await transpile(join('packages', name), 'src');
for (const project of ['test', 'examples']) await transpile(project, '.');
