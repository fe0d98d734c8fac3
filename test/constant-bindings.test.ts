import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { root } from './docs/generated-docs.js';

const { withConstantBindings } = await import(pathToFileURL(join(root, 'scripts/constant-bindings.mjs')).href);

/** Rewrites two chunks, and runs the one that imports the other. */
function run(t, { shared, main }, flags = []) {
  const changed = withConstantBindings(new Map(Object.entries({ './shared.mjs': shared, './main.mjs': main })));
  const folder = t.testdir({ 'shared.mjs': changed.get('./shared.mjs') ?? shared, 'main.mjs': changed.get('./main.mjs') ?? main });
  const output = execFileSync(process.execPath, [...flags, join(folder, 'main.mjs')], { encoding: 'utf8', timeout: 30_000 });
  return { changed, output };
}

t.test('V8 sees imports, variables, functions and Buffer as constants', async (t) => {
  const shared = 'var one=1;export{one as first};\n/*! a licence */';
  const main = `import{first}from"./shared.mjs";var two=2;import{sep}from"node:path";function three(){return 3}
    function probe(){return first+two+three()+Buffer.byteLength(sep)}console.log("sum",probe());export{first,probe};`;
  const { changed, output } = run(t, { shared, main }, ['--print-bytecode', '--print-bytecode-filter=probe']);
  t.match(output, /sum 7/);
  t.same([...new Set(output.match(/\bLda\w+/g))], ['LdaImmutableCurrentContextSlot']);
  t.match(changed.get('./shared.mjs'), '/*! a licence */');
});

for (const assignment of ['n=1', 'n++', 'n||=1', '[n]=[1]', '({a:n=1}={})', 'for(n of [1]);', 'for(n in {1:0});']) {
  t.test(`an importer sees the later assignment ${assignment}`, async (t) => {
    const shared = `var n=0;var change=()=>{${assignment}};export{n,change};`;
    const { changed, output } = run(t, { shared, main: 'import{n,change}from"./shared.mjs";change();console.log(String(n));' });
    t.same([output, ...changed.keys()], ['1\n', './main.mjs']);
  });
}

for (const shared of ['var n=await 1;export{n};', 'for await(var n of [1]);export{n};', 'export var n=1;']) {
  t.test(`${shared} stays at the top level`, async (t) => {
    t.equal(run(t, { shared, main: 'import{n}from"./shared.mjs";console.log(String(n));' }).output, '1\n');
  });
}

t.test('the bundle has constant bindings on the publish path', async (t) => {
  const folder = join(root, 'packages/cli/bundle');
  const chunks = readdirSync(folder).flatMap((name) => (name.startsWith('chunk-') ? [readFileSync(join(folder, name), 'utf8')] : []));
  for (const name of ['FrameSocket', 'Appender', 'EnsembleWriter', 'AppendBatchBuilder', 'AppendPath']) {
    const chunk = chunks.find((source) => new RegExp(`\\b${name}=\\s*class`).test(source));
    t.ok(/^const \[.*\]=\(function\(/m.test(chunk), `the chunk of ${name} exports no reassigned variable`);
  }
});
