// The documentation as a site: `npm run site`. Its pages are README.md and docs/, as they are; the first page is README.md.
import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** What a reader wants to do, and the page that says how. */
export const tasks = {
  'Get started': [
    ['Quick start', 'README.md'],
    ['Concepts', 'docs/concepts.md'],
    ['Command line', 'docs/cli.md'],
    ['Migrate from another broker', 'docs/moving.md'],
    ['Transactions', 'docs/transactions.md'],
    ['Pulsar clients', 'docs/pulsar-clients.md'],
  ],
  'Write applications': [
    ['Client library', 'docs/client.md'],
    ['Jobs', 'docs/jobs.md'],
    ['Many tenants', 'docs/tenants.md'],
    ['Recipes', 'docs/recipes.md'],
    ['Schemas', 'docs/schemas.md'],
    ['Tutorial: build a service', 'docs/service.md'],
    ['Browser applications', 'docs/browser.md'],
  ],
  'Deploy and operate': [
    ['Deploy a cluster', 'docs/cluster.md'],
    ['Kubernetes', 'docs/kubernetes.md'],
    ['Apache BookKeeper', 'docs/apache-bookkeeper.md'],
    ['Security', 'docs/security.md'],
    ['Retention and tiered storage', 'docs/retention.md'],
    ['Backup and restore', 'docs/backup.md'],
    ['Geo-replication', 'docs/geo-replication.md'],
    ['Scalable topics', 'docs/scalable-topics.md'],
    ['Monitoring and diagnosis', 'docs/monitoring.md'],
    ['Console', 'docs/console.md'],
    ['Upgrading', 'docs/upgrading.md'],
    ['Changelog', 'CHANGELOG.md'],
  ],
  Troubleshoot: [
    ['Failures and recovery', 'docs/failures.md'],
    ['Limits and quotas', 'docs/limits.md'],
    ['Errors', 'docs/errors.md'],
  ],
  Reference: [
    ['Commands', 'docs/commands.md'],
    ['Configuration', 'docs/configuration.md'],
    ['Policies', 'docs/policies.md'],
    ['REST routes', 'docs/routes.md'],
    ['Benchmarks', 'docs/benchmarks.md'],
  ],
  Internals: [
    ['Architecture', 'docs/ARCHITECTURE.md'],
    ['Contributing', 'CONTRIBUTING.md'],
    ['Releasing', 'docs/releasing.md'],
    ['Security policy', 'SECURITY.md'],
  ],
};

/** The pages of a folder by their own titles. */
function pagesOf(folder) {
  const names = readdirSync(`${root}${folder}`).filter((name) => name.endsWith('.md') && name !== 'README.md');
  return names.map((name) => [/^# (.*)$/m.exec(readFileSync(`${root}${folder}/${name}`, 'utf8'))[1].replaceAll('`', ''), `${folder}/${name}`]);
}

const addressOf = (path) => `/${path.replace(/(^|\/)README\.md$/, '$1').replace(/\.md$/, '')}`;
const links = (pages) => pages.map(([text, path]) => ({ text, link: addressOf(path) }));
const groups = Object.entries(tasks).map(([text, pages]) => ({ text, items: links(pages) }));
groups
  .find(({ text }) => text === 'Reference')
  .items.push({ text: 'APIs, rules and limits', link: addressOf('docs/reference/README.md'), items: links(pagesOf('docs/reference')) });
groups
  .at(-1)
  .items.push(
    { text: 'Formats and protocols', link: addressOf('docs/internals/README.md'), collapsed: true, items: links(pagesOf('docs/internals')) },
    { text: 'Decisions', link: addressOf('docs/adr/README.md'), collapsed: true, items: links(pagesOf('docs/adr')) },
  );

/** As GitHub makes them, so that links to headings work there and here. */
export const slugify = (heading) =>
  heading
    .trim()
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\p{M}\s_-]/gu, '')
    .replaceAll(/\s/g, '-');

const isPage = (path) => path.endsWith('.md') && !/^(packages|examples|test|deploy)\//.test(path);

/** Where a link leads, from the root of the repository; nothing for one to another site or within the page. */
function targetOf(token, page) {
  const href = token.type === 'link_open' ? token.attrGet('href') : null;
  return href === null || /^([a-z]+:|#|\/)/.test(href) ? undefined : posix.join(posix.dirname(page), href.split('#')[0]);
}

/** A link to a file of the source leads nowhere on the site: it becomes text that names the file. */
function nameSourceFiles(markdown) {
  markdown.core.ruler.push('name-source-files', ({ tokens, env }) => {
    let isNamed = false;
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const path = targetOf(token, env.relativePath);
      if (path?.endsWith('README.md') && isPage(path)) token.attrSet('href', addressOf(path));
      else if (path !== undefined && !isPage(path)) {
        isNamed = true;
        Object.assign(token, { type: 'html_inline', content: `<span title="${path} in the repository">` });
      } else if (token.type === 'link_close' && isNamed) {
        isNamed = false;
        Object.assign(token, { type: 'html_inline', content: '</span>' });
      }
    }
  });
}

/** The pages are outside this folder, and Vue is not found from there: what renders them to HTML imports it by itself. */
const vueFromHere = {
  name: 'vue-from-here',
  enforce: 'pre',
  resolveId: (id, _importer, { ssr }) => (ssr && /^vue(\/|$)/.test(id) ? { id, external: true } : undefined),
};

/** Nor are the libraries that VitePress has packed for `--serve`, before the first page asks for them. */
const librariesFromHere = {
  name: 'libraries-from-here',
  apply: 'serve',
  config: () => ({
    resolve: {
      alias: [{ find: /^(?=@vueuse\/|@vue\/devtools-api$|mark\.js\/|minisearch$)/, replacement: `${root}docs/site/node_modules/` }],
    },
  }),
};

const icon = readFileSync(`${root}packages/console/app/public/icon.svg`).toString('base64');

const style = `
:root { --vp-c-brand-1: #1d5fa8; --vp-c-brand-2: #2a6fbb; --vp-c-brand-3: #1d5fa8; --vp-c-brand-soft: #e4eef8; }
.dark { --vp-c-brand-1: #85bdf2; --vp-c-brand-2: #a3cdf6; --vp-c-brand-3: #3a7fc4; --vp-c-brand-soft: #1b2f43; }
:root { --vp-layout-max-width: 1640px; }
.VPDoc .container { max-width: 1280px !important; }
.VPDoc.has-aside .content-container { max-width: 900px !important; }
`;

/** Whoever uses Daybook first, then whoever works on it. VitePress copies the function into the page: it may use nothing from here. */
const searchOptions = {
  fuzzy: 0.1,
  combineWith: 'AND',
  boostDocument: (address) => (/internals|adr|benchmarks|CHANGELOG|CONTRIBUTING/.test(address) ? 0.2 : 1),
};

export default {
  title: 'Daybook',
  description: 'A message broker on its own replicated ledger store',
  srcDir: '../..',
  srcExclude: ['packages/**', 'examples/**', 'test/**', 'deploy/**', 'data/**', 'cluster/**'],
  rewrites: {
    'README.md': 'index.md',
    'docs/reference/README.md': 'docs/reference/index.md',
    'docs/adr/README.md': 'docs/adr/index.md',
    'docs/internals/README.md': 'docs/internals/index.md',
  },
  outDir: 'dist',
  cacheDir: 'node_modules/.cache',
  head: [
    ['link', { rel: 'icon', href: `data:image/svg+xml;base64,${icon}` }],
    ['style', {}, style],
  ],
  vite: { plugins: [vueFromHere, librariesFromHere] },
  markdown: { anchor: { slugify }, config: nameSourceFiles },
  themeConfig: {
    sidebar: groups,
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch: { searchOptions } } },
    docFooter: { prev: false, next: false },
  },
};
