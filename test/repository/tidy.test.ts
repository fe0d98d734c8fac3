import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { pathToFileURL } from 'node:url';
import { configKeys, definedErrors } from '@daybook/runtime';
import t from 'tap';
import { generatedDocs, reference } from '../docs/generated-docs.ts';
import { root } from '../root.ts';
import { faultsOf, filesPerFolderMax } from './rooms.ts';
import { circles, importsOf, isForTests, isGitThere, isTest, packageOf, readSource, repositoryFiles } from './source-files.ts';

if (!isGitThere) {
  t.pass('the house rules hold', { skip: 'there is no git to say which files belong to the repository' });
  process.exit();
}
const files = repositoryFiles();
const { slugify, tasks } = (await import(pathToFileURL(join(root, 'docs/site/.vitepress/config.mjs')).href)) as {
  slugify(heading: string): string;
  tasks: Record<string, [text: string, path: string][]>;
};
const sources = files.filter((path) => /^(packages\/[^/]+\/src|test|examples)\/.*\.ts$/.test(path)).map(readSource);
const packageSources = sources.filter(({ path }) => path.startsWith('packages/'));
const importsByFile = new Map(sources.map((source) => [source.path, importsOf(source)]));

/** Which of our packages each package may import: the arrows of docs/ARCHITECTURE.md. */
const arrows: Readonly<Record<string, readonly string[]>> = {
  runtime: [],
  proto: ['runtime'],
  metadata: ['runtime', 'proto'],
  ledger: ['runtime', 'proto', 'metadata'],
  bookie: ['runtime', 'proto', 'metadata'],
  console: ['runtime', 'proto'],
  broker: ['runtime', 'proto', 'metadata', 'ledger', 'console'],
  client: [],
  cli: ['runtime', 'proto', 'metadata', 'ledger', 'bookie', 'console', 'broker', 'client'],
};

/** Installed with it, or part of its bundle. */
function dependenciesOf(path: string): string[] {
  const { dependencies, devDependencies } = JSON.parse(readSource(path).text) as Record<string, Record<string, string> | undefined>;
  return Object.keys({ ...dependencies, ...devDependencies });
}

t.test('packages: each imports only what is below it', async (t) => {
  t.same(new Set(packageSources.map(({ path }) => packageOf(path))), new Set(Object.keys(arrows)), 'every package has its arrows');
  const wrong: string[] = [];
  for (const { path } of packageSources) {
    const from = packageOf(path) as string;
    for (const { specifier } of importsByFile.get(path) ?? []) {
      const to = /^@daybook\/([^/]+)/.exec(specifier)?.[1];
      if (to !== undefined && to !== from && !arrows[from]?.includes(to)) wrong.push(`${path} imports ${specifier}`);
      if (to === from) wrong.push(`${path} imports its own package by name: ${specifier}`);
    }
  }
  t.same(wrong, []);
});

t.test('rooms: every file has one, and imports point down', async (t) => {
  const product = packageSources.filter(({ path }) => !isForTests(path));
  t.same(
    product.flatMap(({ path }) => faultsOf(path, importsByFile.get(path)?.flatMap(({ path: target }) => target ?? []) ?? [])),
    [],
  );
  const folders = product.map(({ path }) => dirname(path));
  t.same(
    [...new Set(folders)].filter((folder) => folders.filter((other) => other === folder).length > filesPerFolderMax),
    [],
    `no folder has more than ${filesPerFolderMax} source files`,
  );
});

t.test('packages: package.json and tsconfig.json name the same arrows', async (t) => {
  for (const [name, allowed] of Object.entries(arrows)) {
    const ours = dependenciesOf(`packages/${name}/package.json`).filter((dependency) => dependency.startsWith('@daybook/'));
    t.same(
      ours.filter((dependency) => !allowed.includes(dependency.slice('@daybook/'.length))),
      [],
      `${name}: dependencies`,
    );
    const { references = [] } = JSON.parse(readFileSync(join(root, `packages/${name}/tsconfig.json`), 'utf8')) as { references?: { path: string }[] };
    t.same(
      references.map(({ path }) => path.replace('../', '')).filter((reference) => !allowed.includes(reference)),
      [],
      `${name}: references`,
    );
  }
});

t.test('packages: nobody reaches past the exports of another', async (t) => {
  const wrong: string[] = [];
  for (const { path } of sources) {
    for (const { specifier, path: target } of importsByFile.get(path) ?? []) {
      const [, name, subPath] = /^@daybook\/([^/]+)(\/.*)?$/.exec(specifier) ?? [];
      if (name !== undefined) {
        const { exports } = JSON.parse(readFileSync(join(root, `packages/${name}/package.json`), 'utf8')) as { exports: Record<string, unknown> };
        if (!(`.${subPath ?? ''}` in exports)) wrong.push(`${path} imports ${specifier}, which is no export`);
      } else if (
        target !== undefined &&
        packageOf(path) !== packageOf(target) &&
        !/^packages\/cli\/src\/(reference|testing\/index)\.ts$/.test(target)
      )
        wrong.push(`${path} imports ${specifier}, a file of another package`);
    }
  }
  t.same(wrong, []);
});

/** Where each library may be imported (decision 0002); tests and their helpers may use them too. */
const edges: readonly (readonly [library: RegExp, allowed: RegExp])[] = [
  [/^ws$/, /^packages\/client\/src\//],
  [/^(fastify|@fastify\/.*)$/, /^packages\/broker\/src\/front-ends\/http\//],
  [/^@grpc\/grpc-js$/, /^packages\/(ledger\/src\/bookies\/grpc-bookie|bookie\/src\/server\/grpc-server)\.ts$/],
  [/^node-zookeeper-client$/, /^packages\/metadata\/src\/zookeeper\//],
  [/^protobufjs/, /^packages\/proto\//],
  [/^prom-client$/, /^packages\/runtime\/src\/telemetry\/metrics\.ts$/],
  [/^(@exodus\/bytes\/.*|fastest-levenshtein)$/, /^packages\/runtime\//],
  [/^pino$/, /^packages\/runtime\/src\/telemetry\/log[^/]*\.ts$/],
  [/^yaml$/, /^packages\/cli\/src\/tools\/apply\/(yaml-format|parse-yaml)\.ts$/],
  [/^commander$/, /^packages\/cli\//],
  [/^@(aws-sdk|smithy)\//, /\/objects\/s3-(store|versions)\.ts$/],
  [/^jose$/, /^packages\/broker\/src\/cluster\/auth\//],
  [/^openid-client$/, /^packages\/console\/src\/open-id\.ts$/],
  [/^lru-cache$/, /^packages\/(bookie|broker|runtime)\//],
];

t.test('libraries: each is imported at its edge only', async (t) => {
  const wrong = sources
    .filter(({ path }) => !isForTests(path) && path.startsWith('packages/'))
    .flatMap(({ path }) => (importsByFile.get(path) ?? []).map(({ specifier }) => ({ path, specifier })))
    .filter(({ path, specifier }) => edges.some(([library, allowed]) => library.test(specifier) && !allowed.test(path)));
  t.same(wrong, []);
});

t.test('packages: what one depends on, it imports', async (t) => {
  const unused: string[] = [];
  for (const path of files.filter((name) => /^packages\/[^/]+\/package\.json$/.test(name))) {
    // The console has a part for browsers beside `src`.
    const own = files
      .filter((file) => file.startsWith(`${dirname(path)}/`) && /\.tsx?$/.test(file) && !isForTests(file))
      .map((file) => readSource(file).text);
    const isUsed = (name: string) => own.some((text) => text.includes(`'${name}'`) || text.includes(`'${name}/`));
    unused.push(...dependenciesOf(path).flatMap((name) => (isUsed(name.replace('@types/', '')) ? [] : [`${path}: ${name}`])));
  }
  t.same(unused, []);
});

t.test('imports: no circle between files, not even of types or of what is loaded later', async (t) => {
  t.same(circles(new Map(packageSources.filter(({ path }) => !isForTests(path)).map(({ path }) => [path, importsByFile.get(path) ?? []]))), []);
});

/** Longer files have a test of their own beside them, or another one near them runs them. */
const linesWithoutTestMax = 120;
/** Only what cannot have one, with the reason. */
const untested: Readonly<Record<string, string>> = {};

t.test(`tests: a file of more than ${linesWithoutTestMax} lines is reached by a test near it`, async (t) => {
  /** By a test in the file's own folder on any way, or by one above it on the way down. */
  const reached = new Set<string>();
  const follow = (path: string, seen: Set<string>, isOnTheWay: (target: string) => boolean): void => {
    for (const { path: target } of importsByFile.get(path) ?? []) {
      if (target === undefined || seen.has(target) || !isOnTheWay(target)) continue;
      seen.add(target);
      follow(target, seen, isOnTheWay);
    }
  };
  for (const { path } of packageSources.filter((source) => isTest(source.path))) {
    reached.add(path.replace(/\.test\.ts$/, '.ts'));
    const folder = dirname(path);
    const anyWay = new Set<string>();
    follow(path, anyWay, () => true);
    for (const target of anyWay) if (dirname(target) === folder) reached.add(target);
    const down = new Set<string>();
    follow(path, down, (target) => target.startsWith(`${folder}/`));
    for (const target of down) reached.add(target);
  }
  const long = packageSources.filter(({ path, text }) => !isForTests(path) && text.split('\n').length > linesWithoutTestMax);
  t.same(
    long.filter(({ path }) => !reached.has(path) && !(path in untested)).map(({ path }) => path),
    [],
  );
  t.same(
    Object.keys(untested).filter((path) => !existsSync(join(root, path)) || reached.has(path)),
    [],
    'no exception is out of date',
  );
});

t.test('tests: no pattern has an empty array, which matches every array; use t.same or { length: 0 }', async (t) => {
  const weak = sources
    .filter(({ path }) => isForTests(path) && path !== 'test/repository/tidy.test.ts')
    .flatMap(({ path, text }) =>
      // The formatter ends a statement with a semicolon at the end of a line.
      [...text.matchAll(/\bt\.(?:match|has|hasStrict)\((?:(?!;\n)[\s\S])*/g)]
        .filter(([call]) => /\w: \[\]|, \[\]\)$/.test(call))
        .map(([call]) => `${path}: ${call.slice(0, 80)}`),
    );
  t.same(weak, []);
});

t.test('repository: no registry hosts, no paths of one machine, nothing left of a merge', async (t) => {
  const registry = /registry\.[a-z]+\.[a-z]+|verdaccio|artifactory/;
  const merge = /^(<{7}|>{7}) /;
  const machine = /(?<![\w.~$}-])\/(work|root|home)\/[\w.-]+/;
  const wrong = files
    .filter((path) => !/\.(png|jpg|wasm|bin|gz)$/.test(path) && path !== 'test/repository/tidy.test.ts')
    .flatMap((path) => {
      const lines = readSource(path).text.split('\n');
      return lines.flatMap((line, index) =>
        registry.test(line) || machine.test(line) || merge.test(line) ? [`${path}:${index + 1}: ${line.trim().slice(0, 120)}`] : [],
      );
    });
  t.same(wrong.slice(0, 20), []);
});

const schemas = {
  standalone: reference.standaloneConfigSchema,
  bookie: reference.bookieProcessConfigSchema,
  broker: reference.brokerProcessConfigSchema,
  autorecovery: reference.autoRecoveryProcessConfigSchema,
};

t.test('settings: each is read somewhere', async (t) => {
  const readers = packageSources
    .filter(({ path }) => !isForTests(path) && !/(^|[/-])config\.ts$/.test(path))
    .map(({ text }) => text)
    .join('\n');
  for (const [name, schema] of Object.entries(schemas)) {
    const unread = configKeys(schema).filter((key) => !new RegExp(`\\b${key.name}\\b`).test(readers));
    t.same(
      unread.map((key) => key.name),
      [],
      name,
    );
  }
});

t.test('settings: each is named by a test', async (t) => {
  // Pages, benchmarks and the recorded lists of names show no effect, so they do not count.
  const words = new Set(sources.filter(({ path }) => isTest(path)).flatMap(({ text }) => text.match(/\w+/g) ?? []));
  const names = new Set(Object.values(schemas).flatMap((schema) => configKeys(schema).map(({ name }) => name)));
  t.same(
    [...names].filter((name) => !words.has(name)),
    [],
  );
});

t.test('environment: each of our variables is a setting or known to be none', async (t) => {
  const settings = new Set(Object.values(schemas).flatMap((schema) => configKeys(schema).map((key) => key.environmentName)));
  const used = sources
    .filter(({ path }) => !isTest(path))
    .flatMap(({ text }) => [...text.matchAll(/process\.env\.(DAYBOOK_\w+)/g)].map((match) => match[1] as string));
  t.same(
    [...new Set(used)].filter((name) => !settings.has(name) && !reference.otherVariables.includes(name)),
    [],
  );
});

t.test('docs: the generated pages are up to date (npm run docs)', async (t) => {
  for (const [path, content] of await generatedDocs()) t.equal(readFileSync(join(root, path), 'utf8'), content, path);
});

t.test('docs: the references name each setting, route, error and command once', async (t) => {
  const namesIn = (page: string, pattern: RegExp): string[] => readSource(`docs/${page}.md`).text.match(pattern) ?? [];
  const settings = namesIn('configuration', /(?<=^\| `)[a-z][\w.]*/gm);
  const known = new Set(Object.values(schemas).flatMap((schema) => configKeys(schema).map(({ name }) => name)));
  t.same(settings.sort(), [...known].sort());
  for (const names of [namesIn('routes', /^\| [A-Z]+ \| `\S+`/gm), namesIn('errors', /^\| `\w+`/gm), namesIn('commands', /^#+ daybook .*/gm)]) {
    t.ok(names.length > 100);
    t.same(names, [...new Set(names)]);
  }
});

t.test('docs: the page of errors has every table', async (t) => {
  await generatedDocs();
  const written = packageSources
    .filter(({ path }) => !isForTests(path))
    .flatMap(({ text }) => [...text.matchAll(/\bdefine(?:Request)?Errors\('(\w+)'/g)].map((match) => match[1]));
  const registered = definedErrors().map(({ area }) => area);
  t.same(
    written.filter((area) => !registered.includes(area as string)),
    [],
  );
  t.equal(new Set(registered).size, registered.length, 'no area is used twice');
});

t.test('docs: every decision and every page of the reference and the internals is in its index', async (t) => {
  for (const folder of ['docs/adr/', 'docs/reference/', 'docs/internals/']) {
    const index = readFileSync(join(root, folder, 'README.md'), 'utf8');
    const pages = files.filter((path) => path.startsWith(folder)).map((path) => path.slice(folder.length));
    t.same(
      pages.filter((name) => !index.includes(`](${name})`)),
      ['README.md'],
    );
  }
});

/** What a link to a heading ends with, as GitHub and the site make it. */
function anchorsOf(page: string): string[] {
  const headings = readFileSync(join(root, page), 'utf8')
    .replaceAll(/```[\s\S]*?```/g, '')
    .matchAll(/^#+ (.*)$/gm);
  return Array.from(headings, ([, heading = '']) => slugify(heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')));
}

t.test('docs: every link leads somewhere, also to a heading', async (t) => {
  const broken: string[] = [];
  for (const path of files.filter((name) => name.endsWith('.md'))) {
    const text = readSource(path).text.replaceAll(/```[\s\S]*?```/g, '');
    for (const [, link = ''] of text.matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^[a-z]+:/.test(link)) continue;
      const [page = '', anchor] = link.split('#');
      const target = page === '' ? path : normalize(join(dirname(path), decodeURIComponent(page)));
      const isThere = existsSync(join(root, target)) && (anchor === undefined || !target.endsWith('.md') || anchorsOf(target).includes(anchor));
      if (!isThere) broken.push(`${path}: ${link}`);
    }
  }
  t.same(broken, []);
});

t.test('docs: every page and heading that a message, a comment or the chart names exists', async (t) => {
  const named = files
    .filter((path) => /^(packages|deploy|scripts|examples)\/.*\.(tsx?|mjs|yaml|tpl|txt|json)$/.test(path))
    .flatMap((path) =>
      Array.from(
        readSource(path).text.matchAll(/(?:"([A-Z][\w -]+)\\?" in )?(?<![\w/])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g),
        ([, title, page = '', anchor]) => ({ path, page, anchor: anchor ?? (title && slugify(title)) }),
      ),
    );
  t.ok(named.length > 50);
  t.same(
    named.filter(({ page, anchor }) => !files.includes(page) || (anchor !== undefined && !anchorsOf(page).includes(anchor))),
    [],
  );
});

t.test('docs: the site shows every page beside the others (docs/site/.vitepress/config.mjs)', async (t) => {
  const shown = Object.values(tasks).flatMap((pages) => pages.map(([, path]) => path));
  const pages = files.filter((path) => /^(docs\/)?[^/]+\.md$/.test(path));
  t.same(shown.sort(), pages.sort());
});
