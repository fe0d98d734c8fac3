// Level: integration

import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import t from 'tap';
import { root } from '../root.ts';

const contributorPages = ['docs/ARCHITECTURE.md', 'docs/releasing.md'];

function textOf(page: string): string {
  return readFileSync(posix.join(root, page), 'utf8');
}

function pagesIn(folder: string): string[] {
  return readdirSync(posix.join(root, folder)).flatMap((name) => (name.endsWith('.md') ? `${folder}/${name}` : []));
}

const outsideReference = ['README.md', ...pagesIn('docs').filter((page) => !contributorPages.includes(page))];

t.test("no user page links to the internals, apart from the README's row for contributors", async (t) => {
  const packagePages = ['packages/cli/README.md', 'packages/client/README.md'];
  const pages = [...outsideReference, ...pagesIn('docs/reference'), ...packagePages, 'CHANGELOG.md', 'SECURITY.md'];
  // The generated pages have the product's help texts and error messages, which name a page by its path.
  const mentions = pages.flatMap((page) =>
    textOf(page)
      .split('\n')
      .filter((line) => /\binternals\/|\/internals\b/.test(line) && !(page === 'README.md' && line.startsWith('| Contribute |')))
      .map((line) => `${page}: ${line}`),
  );
  t.same(mentions, []);
});
