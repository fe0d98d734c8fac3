import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { API, type Checker, SymbolFlags, type Symbol as TypeSymbol } from 'typescript/sync';
import { shownNames } from './shown-names.ts';

interface EntryPoint {
  readonly specifier: string;
  readonly source: string;
}

interface Export {
  readonly specifier: string;
  readonly name: string;
  readonly isValue: boolean;
  readonly members: readonly string[];
  /** The words of its declaration, which include the types that it needs. */
  readonly words: ReadonlySet<string>;
}

/** The user docs describe all of these. */
const documentedEntries = /^(@daybook\/client|daybook\/testing)/;

/** What our own packages and tests share is not public. `daybook/testing` is. */
const privateEntries = /^@daybook\/.*\/(internal|testing|conformance)$/;

function entryPoints(root: string): EntryPoint[] {
  return readdirSync(join(root, 'packages')).flatMap((folder) => {
    const at = (path: string): string => join(root, 'packages', folder, path);
    const { name, exports = {} } = JSON.parse(readFileSync(at('package.json'), 'utf8')) as {
      name: string;
      exports?: Record<string, string | { types: string }>;
    };
    return Object.entries(exports).flatMap(([path, target]) => {
      const specifier = name + path.slice(1);
      const source = typeof target === 'string' ? target : target.types.replace(/^\.\/dist\/(.*)\.d\.ts$/, './src/$1.ts');
      return privateEntries.test(specifier) ? [] : { specifier, source: at(source) };
    });
  });
}

/** The methods, fields and options that our own source declares. */
function membersOf(checker: Checker, symbol: TypeSymbol): string[] {
  const types = [
    symbol.flags & SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : undefined,
    symbol.flags & (SymbolFlags.Variable | SymbolFlags.Class) ? checker.getTypeOfSymbol(symbol) : undefined,
  ];
  return types
    .flatMap((type) => (type === undefined ? [] : checker.getPropertiesOfType(type)))
    .filter(({ name, declarations }) => /^[a-z]\w*$/i.test(name) && name !== 'prototype' && !declarations[0]?.path.includes('/node_modules/'))
    .map(({ name }) => name);
}

/** The parts of a syntax node that decide what its callers see. */
interface Declaration {
  readonly pos: number;
  readonly end: number;
  readonly name?: { readonly text?: string };
  readonly body?: { readonly pos: number };
  readonly members?: readonly Declaration[];
}

/** Leaves out the bodies of functions and methods, and private members. */
function signatureOf({ pos, end, name, body, members }: Declaration, source: string): string {
  if (name?.text?.startsWith('#')) return '';
  if (members === undefined) return source.slice(pos, body?.pos ?? end);
  return [source.slice(pos, members[0]?.pos ?? end), ...members.map((member) => signatureOf(member, source))].join(' ');
}

function wordsOf({ declarations }: TypeSymbol): Set<string> {
  const texts = declarations.map((handle) => {
    const node = handle.resolve();
    return node && signatureOf(node, node.getSourceFile().text);
  });
  return new Set(
    texts
      .join(' ')
      .replaceAll(/\/\*[\s\S]*?\*\//g, '')
      .match(/\w+/g),
  );
}

async function allExports(root: string): Promise<Export[]> {
  const entries = entryPoints(root);
  const folder = mkdtempSync(join(tmpdir(), 'daybook-exports-'));
  const config = join(folder, 'tsconfig.json');
  const compilerOptions = {
    module: 'nodenext',
    strict: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    typeRoots: [join(root, 'node_modules/@types')],
    types: ['node'],
  };
  writeFileSync(config, JSON.stringify({ compilerOptions, files: entries.map(({ source }) => source) }));
  const api = new API({ cwd: folder });
  try {
    const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config);
    const found: Export[] = [];
    for (const { specifier, source } of entries) {
      const file = project?.program.getSourceFile(source);
      const module = file && project?.checker.getSymbolAtLocation(file);
      if (project === undefined || module === undefined) throw new Error(`cannot read the exports of ${specifier}`);
      const values: object = await import(pathToFileURL(source).href);
      for (const exported of project.checker.getExportsOfModule(module)) {
        const { name, flags } = exported;
        const symbol = flags & SymbolFlags.Alias ? project.checker.getAliasedSymbol(exported) : exported;
        found.push({ specifier, name, isValue: name in values, members: membersOf(project.checker, symbol), words: wordsOf(symbol) });
      }
    }
    return found;
  } finally {
    api.close();
    rmSync(folder, { recursive: true });
  }
}

/**
 * The exports of a checkout that the user docs and examples show, and the types that those need. Each has its members, and
 * `value` if it exists at run time. Outside the documented entries, only the members that an example names count.
 */
export async function exportsOf(root: string): Promise<[string, string[]][]> {
  const all = await allExports(root);
  const { imports, words } = shownNames(root);
  const shown = new Set(all.filter(({ specifier, name }) => documentedEntries.test(specifier) || imports.has(`${specifier} ${name}`)));
  const needed = all.filter((type) => !type.isValue && [...shown].some((one) => one.specifier === type.specifier && one.words.has(type.name)));
  return [...new Set([...shown, ...needed])].map(({ specifier, name, isValue, members }) => [
    `export ${specifier} ${name}`,
    [
      ...(isValue ? ['value'] : []),
      ...members.filter((member) => documentedEntries.test(specifier) || words.has(member)).map((member) => `.${member}`),
    ],
  ]);
}
