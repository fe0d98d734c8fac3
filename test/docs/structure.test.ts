// Level: integration

import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import t from 'tap';
import { root } from '../root.ts';
import { generatedDocs } from './generated-docs.ts';

const guideWordsMax = 45_000;
const internalsWordsMax = 40_000;
const contributorPages = ['docs/ARCHITECTURE.md', 'docs/releasing.md'];

function textOf(page: string): string {
  return readFileSync(posix.join(root, page), 'utf8');
}

function pagesIn(folder: string): string[] {
  return readdirSync(posix.join(root, folder)).flatMap((name) => (name.endsWith('.md') ? `${folder}/${name}` : []));
}

/** Counts as `wc -w` does. */
function wordsOf(pages: readonly string[]): number {
  return pages.reduce((sum, page) => sum + (textOf(page).match(/\S+/g)?.length ?? 0), 0);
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

t.test(`the guides have fewer than ${guideWordsMax} words`, async (t) => {
  // Some generated references lie beside the guides, because messages of 0.6.0 name those paths.
  const generated = await generatedDocs();
  const words = wordsOf(outsideReference.filter((page) => !generated.has(page)));
  t.ok(words < guideWordsMax, `they have ${words}; limits and edge cases belong in docs/reference`);
});

t.test(`the internals have at most ${internalsWordsMax} words`, async (t) => {
  const words = wordsOf(pagesIn('docs/internals'));
  t.ok(words <= internalsWordsMax, `they have ${words}; they keep formats, invariants and reasons, and do not retell the code`);
});
