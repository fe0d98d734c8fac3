// V8 treats a module's imports, functions and `var`s as mutable, and esbuild turns every top-level `const` and class into a `var`.
// Optimized code then reloads and checks them at each use. Inside a function, V8 sees that they never change and embeds their values.
import { parse } from 'acorn';
import { ancestor, base, simple } from 'acorn-walk';

/**
 * Moves the code of each chunk into a function, whose parameters are the imports and whose results are the exports. The function copies both,
 * so a chunk that reassigns an export stays unwrapped, and imports from that chunk stay live. esbuild's chunks have no import cycles.
 *
 * @param {Map<string, string>} chunks The sources, by the path that other chunks import.
 * @returns {Map<string, string>} The chunks that changed.
 */
export function withConstantBindings(chunks) {
  const split = new Map([...chunks].map(([path, source]) => [path, splitChunk(source)]));
  const changed = new Map();
  for (const [path, chunk] of split) {
    if (chunk === undefined) continue;
    const { imports, exported, head, body, tail } = chunk;
    const constants = localNames(imports.filter(({ source }) => source.value.startsWith('node:') || split.get(source.value) !== undefined));
    // The global `Buffer` is a getter.
    if (!localNames(imports).includes('Buffer') && !exported.includes('Buffer')) constants.push('Buffer');
    changed.set(path, `${head}\nconst [${exported}]=(function(${constants}){\n${body}\nreturn [${exported}]})(${constants});\n${tail}`);
  }
  return changed;
}

/**
 * Returns undefined if the chunk's code has to stay at the top level.
 *
 * @param {string} source
 * @returns {{ imports: import('acorn').ImportDeclaration[], exported: string[], head: string, body: string, tail: string } | undefined}
 */
function splitChunk(source) {
  const program = parse(source, { ecmaVersion: 'latest', sourceType: 'module' });
  const imports = program.body.filter(({ type }) => type === 'ImportDeclaration');
  const exports = program.body.filter(({ type }) => type.startsWith('Export'));
  if (exports.some((node) => node.declaration || node.source)) return undefined;
  const imported = localNames(imports);
  const exported = localNames(exports).filter((name) => !imported.includes(name));
  const { assignedLater, hasTopLevelAwait } = analyze(program);
  if (hasTopLevelAwait || exported.some((name) => assignedLater.has(name))) return undefined;

  const textOf = (nodes) => nodes.map(({ start, end }) => source.slice(start, end)).join('\n');
  const body = textOf(program.body.filter((node) => !imports.includes(node) && !exports.includes(node)));
  const licenceComments = source.slice(program.body.at(-1)?.end);
  return { imports, exported, head: textOf(imports), body, tail: textOf(exports) + licenceComments };
}

/**
 * @param {import('acorn').ModuleDeclaration[]} declarations
 * @returns {string[]}
 */
function localNames(declarations) {
  return [...new Set(declarations.flatMap(({ specifiers = [] }) => specifiers.map(({ local }) => local.name)))];
}

/**
 * Names identify variables, because esbuild renames locals that would shadow a top-level one.
 *
 * @param {import('acorn').Program} program
 * @returns {{ assignedLater: Set<string>, hasTopLevelAwait: boolean }}
 */
function analyze(program) {
  const found = { assignedLater: new Set(), hasTopLevelAwait: false };
  const runsLater = (ancestors) => ancestors.some(({ type }) => type.includes('Function') || type === 'PropertyDefinition');
  const noteAssignment = ({ left, argument }, _, ancestors) => {
    if (runsLater(ancestors)) simple(left ?? argument, { VariablePattern: ({ name }) => found.assignedLater.add(name) }, base, undefined, 'Pattern');
  };
  const noteAwait = (ancestors) => {
    found.hasTopLevelAwait ||= !runsLater(ancestors);
  };
  ancestor(program, {
    AssignmentExpression: noteAssignment,
    UpdateExpression: noteAssignment,
    ForInStatement: noteAssignment,
    ForOfStatement(node, _, ancestors) {
      noteAssignment(node, _, ancestors);
      if (node.await) noteAwait(ancestors);
    },
    AwaitExpression: (_node, _, ancestors) => noteAwait(ancestors),
  });
  return found;
}
