import { join } from 'node:path';
import type { Node } from 'typescript/ast';
import { isIdentifier } from 'typescript/ast/is';
import { API, type Checker, SignatureKind, SymbolFlags, type Symbol as TypeSymbol } from 'typescript/sync';

/** A program supplies these to the client, or they belong to the administration, which has a world of its own. */
const notFeatures = /^(AdminClient|OpenTelemetry\w+|Plain(Request|Response)|Schema|WebSocketClass|Awaitable|\w+Options)$/;

/** The functions, classes and methods that `@daybook/client` exports, and that the world's source never names. */
export function uncalledFeatures(root: string): string[] {
  const config = join(root, 'test/tsconfig.json');
  const api = new API({ cwd: root });
  try {
    const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config);
    if (project === undefined) throw new Error(`cannot open ${config}`);
    const { program, checker } = project;
    const files = program.getSourceFileNames();
    const names = files.filter((path) => path.includes('/test/sim/application/')).flatMap((path) => identifiersIn(program.getSourceFile(path)));
    const used = new Set(checker.getSymbolAtLocation(names).flatMap((symbol) => (symbol === undefined ? [] : placesOf(checker, symbol))));
    const entry = program.getSourceFile(files.find((path) => /packages\/client\/\w+\/index(\.d)?\.ts$/.test(path)) as string) as Node;
    return checker
      .getExportsOfModule(checker.getSymbolAtLocation(entry) as TypeSymbol)
      .flatMap((exported) => (notFeatures.test(exported.name) ? [] : featuresOf(checker, exported)))
      .flatMap(([name, symbol]) => (placesOf(checker, symbol).some((place) => used.has(place)) ? [] : name));
  } finally {
    api.close();
  }
}

function identifiersIn(node: Node | undefined, found: Node[] = []): Node[] {
  if (node !== undefined && isIdentifier(node)) found.push(node);
  node?.forEachChild((child) => void identifiersIn(child, found));
  return found;
}

function resolved(checker: Checker, symbol: TypeSymbol): TypeSymbol {
  return symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

/** A generic method has a symbol for each instantiation, but the same declarations. */
function placesOf(checker: Checker, symbol: TypeSymbol): string[] {
  return resolved(checker, symbol).declarations.flatMap((handle) =>
    handle.path.includes('/packages/client/') ? `${handle.path}:${handle.resolve()?.pos}` : [],
  );
}

function featuresOf(checker: Checker, exported: TypeSymbol): [name: string, symbol: TypeSymbol][] {
  const symbol = resolved(checker, exported);
  if (symbol.flags & SymbolFlags.Function) return [[exported.name, symbol]];
  if (!(symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface))) return [];
  const isMethod = (member: TypeSymbol): boolean => checker.getSignaturesOfType(checker.getTypeOfSymbol(member), SignatureKind.Call).length > 0;
  return checker
    .getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol))
    .filter((member) => /^[a-z]\w*$/.test(member.name) && placesOf(checker, member).length > 0 && isMethod(member))
    .map((member) => [`${exported.name}.${member.name}`, member]);
}
