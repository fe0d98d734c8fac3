import type { DescribedRoute } from '@daybook/broker/testing';

type JsonSchema = DescribedRoute['schema']['response'][number];

const root = '/admin/v2/';
const plainTypes: Readonly<Record<string, string>> = { null: 'null', boolean: 'boolean', integer: 'number', number: 'number', string: 'string' };

/** The calls of the REST API as types, from what its OpenAPI document is made of: a path's parameters, its body and its answer. */
export function adminTypes(routes: readonly DescribedRoute[]): string {
  const named = new Map<string, string[]>();
  const methods = new Map<string, string[]>();
  for (const { method, path, schema } of routes.filter((route) => route.path.startsWith(root))) {
    const query = Object.keys(schema.querystring?.properties ?? {}).map((name) => JSON.stringify(name));
    const answers = new Set(Object.values(schema.response).map((answer) => (answer.type === 'null' ? 'undefined' : typeOf(answer, named))));
    // Routes treat a missing body like `null`.
    const body = schema.body === undefined ? 'undefined' : typeOf(schema.body, named) + (isNullable(schema.body) ? ' | undefined' : '');
    const members = `query: ${query.join(' | ') || 'never'}; body: ${body}; answer: ${[...answers].join(' | ')}`;
    const lines = methods.get(method) ?? [];
    methods.set(method, [...lines, `    /** ${schema.summary} */\n    ${JSON.stringify(path.slice(root.length))}: { ${members} };\n`]);
  }
  const types = Array.from(named, ([name, members]) => `export interface ${name} {\n${members.map((member) => `  ${member};\n`).join('')}}\n`);
  const calls = Array.from(methods, ([method, lines]) => `  ${method}: {\n${lines.join('')}  };\n`);
  return `// Made from the routes of the REST API, as its OpenAPI document is, by \`npm run docs\`; do not edit.\n
${types.join('\n')}
/** By method, and by path below /admin/v2/. */
export interface AdminCalls {
${calls.join('')}}
`;
}

function isNullable({ type, anyOf = [] }: JsonSchema): boolean {
  return [type].flat().includes('null') || anyOf.some(isNullable);
}

/** In TypeScript's words. Schemas of objects with a title become types of that name. */
function typeOf(schema: JsonSchema, named: Map<string, string[]>): string {
  const { title, ...plain } = schema;
  if (title !== undefined && plain.properties !== undefined) {
    if (!named.has(title)) named.set(title, membersOf(plain, named));
    return title;
  }
  if (schema.enum !== undefined) return schema.enum.map((word) => JSON.stringify(word)).join(' | ');
  if (schema.anyOf !== undefined) return schema.anyOf.map((one) => typeOf(one, named)).join(' | ');
  if (typeof schema.not?.type === 'object') {
    const others = ['string', 'number', 'boolean'].filter((type) => !schema.not?.type?.includes(type));
    return others.join(' | ');
  }
  const types = schema.type === undefined ? [] : [schema.type].flat();
  return (
    types
      .map((type) => (type === 'array' ? `${inBrackets(schema.items, named)}[]` : type === 'object' ? objectType(schema, named) : plainTypes[type]))
      .join(' | ') || 'unknown'
  );
}

function inBrackets(schema: JsonSchema | undefined, named: Map<string, string[]>): string {
  const type = schema === undefined ? 'unknown' : typeOf(schema, named);
  return /^\w+$/.test(type) ? type : `(${type})`;
}

function objectType({ properties, required = [], additionalProperties }: JsonSchema, named: Map<string, string[]>): string {
  if (properties === undefined) {
    return `Record<string, ${typeof additionalProperties === 'object' ? typeOf(additionalProperties, named) : 'unknown'}>`;
  }
  return `{ ${membersOf({ properties, required }, named).join('; ')} }`;
}

function membersOf({ properties = {}, required = [] }: JsonSchema, named: Map<string, string[]>): string[] {
  return Object.entries(properties).map(([name, value]) => `${name}${required.includes(name) ? '' : '?'}: ${typeOf(value, named)}`);
}
