import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../root.ts';

/** Whatever of a page a reader may copy: a block that names its language, and is no diagram. */
export interface CodeBlock {
  page: string;
  /** Of the section it is in. */
  title: string;
  language: string;
  text: string;
  /** Said in a comment before it, `<!-- run by FILE -->`: a test of its own runs it. */
  runBy: string | undefined;
  /** Said in a comment before it, `<!-- not run: REASON -->`. */
  notRun: string | undefined;
}

const folders = [
  '',
  'docs/',
  'docs/reference/',
  'docs/adr/',
  'docs/internals/',
  ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}/`),
];
const blockPattern = /^(?:<!-- (?:run by (?<runBy>\S+)|not run: (?<notRun>.+)) -->\n)?```(?!mermaid)(?<language>\w+)\n(?<text>[\s\S]*?)^```$/gm;

/** Those of all pages, in their order. */
export function codeBlocks(): CodeBlock[] {
  const pages = folders.flatMap((folder) =>
    existsSync(join(root, folder)) ? readdirSync(join(root, folder)).flatMap((name) => (name.endsWith('.md') ? [`${folder}${name}`] : [])) : [],
  );
  return pages.flatMap((page) => {
    const content = readFileSync(join(root, page), 'utf8');
    return [...content.matchAll(blockPattern)].map(({ index, groups = {} }) => {
      const { language = '', text = '', runBy, notRun } = groups;
      return { page, title: /.*^#+ (.*?)$/ms.exec(content.slice(0, index))?.[1] ?? '', language, text, runBy, notRun };
    });
  });
}

/** Those that the general test of their language runs. */
export function blocksIn(language: string): CodeBlock[] {
  return codeBlocks().filter((block) => block.language === language && block.runBy === undefined && block.notRun === undefined);
}
