// node test/compatibility/print-commit.ts VERSION|latest: prints the commit of a release, for shell scripts and workflows.
import { commitOf, releases } from './releases.ts';

const [release = 'latest'] = process.argv.slice(2);
console.log(commitOf(release === 'latest' ? (releases.at(-1) as string) : release));
