// npm run docs: writes the references of settings, routes, errors, policies and commands, the descriptors of the .proto files,
// and the types of the client's admin calls. test/docs/generated-docs.ts lists the files.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatedDocs } from '../test/docs/generated-docs.ts';
import { root } from './steps.mjs';

for (const [path, content] of await generatedDocs()) {
  const file = join(root, path);
  const isCurrent = existsSync(file) && readFileSync(file, 'utf8') === content;
  if (!isCurrent) writeFileSync(file, content);
  console.log(`${path} ${isCurrent ? 'is up to date' : 'written'}`);
}
