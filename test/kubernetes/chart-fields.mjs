// node test/kubernetes/chart-fields.mjs [--check] API_DEFINITIONS
// Writes the field names of the Kubernetes types that values may hold into values.schema.json, as its definitions `k8s.*`. Helm 3 and
// kubectl can drop a misspelt field with only a warning. lint-chart.sh checks them against the newest Kubernetes that it knows.
import { readFileSync, writeFileSync } from 'node:fs';

const file = new URL('../../deploy/helm/daybook/values.schema.json', import.meta.url);
const api = JSON.parse(readFileSync(process.argv.at(-1), 'utf8')).$defs;
const before = readFileSync(file, 'utf8');
const own = before.replaceAll(/^ {4}"k8s\..*\n/gm, '');
const wanted = new Set(Array.from(own.matchAll(/definitions\/k8s\.(\w+)/g), ([, name]) => name));
const typeOf = (name) => ['api.core', 'api.networking', 'apimachinery.pkg.apis.meta'].map((group) => api[`io.k8s.${group}.v1.${name}`]).find(Boolean);

/** The API server checks the scalars. */
function namesIn({ $ref, items, properties, required }) {
  const name = $ref?.split('.').at(-1);
  if (name !== undefined && typeOf(name)?.properties !== undefined) {
    wanted.add(name);
    return { $ref: `#/definitions/k8s.${name}` };
  }
  if (items?.$ref !== undefined) return { items: namesIn(items) };
  if (properties === undefined) return {};
  const fields = Object.entries(properties).map(([field, type]) => [field, namesIn(type)]);
  return { additionalProperties: false, ...(required?.includes('name') && { required: ['name'] }), properties: Object.fromEntries(fields) };
}

const lines = [];
for (const name of wanted) lines.push(`    "k8s.${name}": ${JSON.stringify(namesIn(typeOf(name)))},\n`);
const after = own.replace('  "definitions": {\n', (start) => start + lines.sort().join(''));
if (!process.argv.includes('--check')) writeFileSync(file, after);
else if (after !== before) throw new Error(`values.schema.json is outdated: run node test/kubernetes/chart-fields.mjs ${process.argv.at(-1)}`);
