import { rules } from '../../common/contract/gate.ts';
import { areaOf, type DescribedRoute } from './api-document.ts';
import type { JsonSchema } from './route.ts';

const style = `body{font:15px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:70rem;padding:0 1rem;color-scheme:light dark}
h2{margin:2rem 0 .5rem;text-transform:capitalize}summary{cursor:pointer;padding:.2rem 0}code,pre{font:13px/1.4 ui-monospace,monospace}
b{display:inline-block;width:4.5rem}dl{margin:.3rem 0 1rem 5rem}dt{font-weight:600}dd{margin:0 0 .4rem}pre{margin:0;white-space:pre-wrap}small{opacity:.7}`;

/** The whole API on one page without scripts: nothing is loaded from anywhere. */
export function apiPage(routes: readonly DescribedRoute[], version: string): string {
  const areas = new Map<string, DescribedRoute[]>();
  for (const route of routes) areas.set(areaOf(route.path), [...(areas.get(areaOf(route.path)) ?? []), route]);
  const sections = Array.from(areas, ([area, ofArea]) => `<h2 id="${area}">${area}</h2>\n${ofArea.map(entry).join('\n')}`);
  const links = [...areas.keys()].map((area) => `<a href="#${area}">${area}</a>`).join(' · ');
  return `<!doctype html><html lang="en"><meta charset="utf-8"><title>Daybook's REST API</title><style>${style}</style>
<h1>Daybook's REST API</h1><p>Version ${escaped(version)}. For programs: <a href="openapi.json">openapi.json</a>.</p><p>${links}</p>
${sections.join('\n')}
</html>
`;
}

function entry({ method, path, rule, schema }: DescribedRoute): string {
  const parameters = Object.entries({ ...schema.params?.properties, ...schema.querystring?.properties });
  const rows = [
    ['for', rules[rule]],
    ...parameters.map(([name, value]) => [name, value.description ?? value.title ?? kindOf(value)]),
    ...(schema.body ? [['body', described(schema.body)]] : []),
    ...Object.entries(schema.response).map(([status, what]) => [status, described(what)]),
  ] as const;
  const list = rows.map(([name, value]) => `<dt>${escaped(String(name))}</dt><dd><pre>${escaped(String(value))}</pre></dd>`).join('');
  return `<details><summary><b>${method}</b> <code>${escaped(path)}</code> <small>${escaped(schema.summary)}</small></summary><dl>${list}</dl></details>`;
}

function described(schema: JsonSchema): string {
  const { description, ...rest } = schema;
  const isPlain = Object.keys(rest).every((key) => key === 'type');
  return [description, isPlain ? kindOf(rest) : JSON.stringify(rest, undefined, 1)]
    .filter((text) => text !== undefined && text !== 'null')
    .join('\n');
}

function kindOf({ type }: JsonSchema): string | undefined {
  return Array.isArray(type) ? type.join(' or ') : (type as string | undefined);
}

function escaped(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
