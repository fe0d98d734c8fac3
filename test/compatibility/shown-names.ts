import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** What the user docs and the examples show. */
export interface ShownNames {
  /** Each is a module specifier and a name, as in `@daybook/ledger LedgerClient`. */
  readonly imports: ReadonlySet<string>;
  /** Every word of the examples' code. */
  readonly words: ReadonlySet<string>;
}

function textsIn(folder: string, pattern: RegExp, { recursive }: { recursive: boolean }): string[] {
  return readdirSync(folder, { recursive, encoding: 'utf8' })
    .filter((path) => pattern.test(path) && !/^(dist|node_modules|testing)\/|\.test\.ts$/.test(path))
    .map((path) => readFileSync(join(folder, path), 'utf8'));
}

export function shownNames(root: string): ShownNames {
  const examples = textsIn(join(root, 'examples'), /\.(ts|html)$/, { recursive: true }).join('\n');
  const pages = [root, join(root, 'docs'), join(root, 'docs/reference')]
    .flatMap((folder) => textsIn(folder, /\.md$/, { recursive: false }))
    .join('\n');
  const statements = `${examples}\n${pages}`.matchAll(/import (?:type )?\{([^}]*)\} from '(@?daybook\/[^']+)'/g);
  const imports = [...statements].flatMap(([, names = '', specifier]) =>
    (names.replaceAll(/\btype | as \w+/g, '').match(/\w+/g) ?? []).map((name) => `${specifier} ${name}`),
  );
  return { imports: new Set(imports), words: new Set(examples.match(/\w+/g)) };
}
