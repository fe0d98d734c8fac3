import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import t from 'tap';

/** All modules of this package that `url` imports, itself included, and what they import from elsewhere. */
function importsOf(url: URL, seen: Set<string>, outside: Set<string>): void {
  if (seen.has(url.href)) return;
  seen.add(url.href);
  for (const [, specifier] of stripTypeScriptTypes(readFileSync(url, 'utf8')).matchAll(/from '([^']+)'/g)) {
    if (specifier?.startsWith('.')) importsOf(new URL(specifier, url), seen, outside);
    else outside.add(specifier as string);
  }
}

t.test('browser part: everything it imports -> nothing of Node', async (t) => {
  const seen = new Set<string>();
  const outside = new Set<string>();
  importsOf(new URL('./index.ts', import.meta.url), seen, outside);
  t.ok(seen.size > 5);
  t.same([...outside], ['@daybook/runtime/errors', '@daybook/runtime/portable']);
});
