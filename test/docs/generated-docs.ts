import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { policyRows } from '@daybook/broker';
import { areaOf, type DescribedRoute, describedRoutes, ignoredFields, ignoredParameters, ignoredPolicies, rules } from '@daybook/broker/testing';
import { configKeys, type DefinedErrors, definedErrors } from '@daybook/runtime';
import protobuf from 'protobufjs';
import * as reference from '../../packages/cli/src/reference.ts';
import { deliberateDifferences } from '../differential/deliberate-differences.ts';
import { root } from '../root.ts';
import { adminTypes } from './admin-types.ts';
import { commandsPage } from './commands-page.ts';
import { table } from './markdown.ts';
import { settingsTables } from './settings-tables.ts';

export { reference };

/** The files that are made from tables and schemas: path in the repository → content. */
export async function generatedDocs(): Promise<Map<string, string>> {
  await loadAllPackages();
  return new Map([
    ['docs/errors.md', errorsPage(definedErrors())],
    ['docs/configuration.md', configurationPage()],
    ['docs/policies.md', policiesPage()],
    ['docs/reference/differences.md', differencesPage()],
    ['docs/routes.md', routesPage()],
    ['docs/commands.md', await withoutEnvironment(async () => commandsPage(await reference.program('help'), reference.shellProgram()))],
    ['deploy/helm/daybook/settings.json', chartSettings()],
    ['packages/proto/src/generated/schema.ts', protobufSchema()],
    ['packages/client/src/generated/admin-calls.ts', adminTypes(describedRoutes())],
  ]);
}

/** Some options take their default from the environment, which must not show in a page. */
async function withoutEnvironment<T>(task: () => Promise<T>): Promise<T> {
  const ours = Object.entries(process.env).filter(([name]) => name.startsWith('DAYBOOK_'));
  for (const [name] of ours) delete process.env[name];
  try {
    return await task();
  } finally {
    Object.assign(process.env, Object.fromEntries(ours));
  }
}

/** The names that the chart accepts in each role's `config`. */
function chartSettings(): string {
  const schemas = {
    broker: reference.brokerProcessConfigSchema,
    bookie: reference.bookieProcessConfigSchema,
    autorecovery: reference.autoRecoveryProcessConfigSchema,
  };
  const names = Object.entries(schemas).map(([role, schema]) => [role, configKeys(schema).map(({ name }) => name)]);
  return `${JSON.stringify(Object.fromEntries(names), undefined, 2)}\n`;
}

function policiesPage(): string {
  return `# Policies

Generated from \`packages/broker/src/cluster/policies/policy-table.ts\` by \`npm run docs\`; do not edit.

Set a policy with, for example, \`daybook admin policies set public/default messageTTL 3600\`. Over REST, use
\`/admin/v2/namespaces/{tenant}/{namespace}/{policy}\` or \`/admin/v2/persistent/{tenant}/{namespace}/{topic}/{policy}\`:
POST or PUT sets it, GET reads it and DELETE removes it.

A topic policy overrides the namespace policy, which overrides the [broker setting](configuration.md). \`?applied=true\`
returns a topic's effective value. Changes apply immediately, including to connected clients. A limit of 0 means
unlimited, except in retention and in the size of a backlog quota, where -1 does. Policies without effect are validated and stored.

A policy of a partitioned topic applies to all its partitions, including those added later. A policy set on one
partition overrides it there, until the same policy is set or removed on the topic. While partitions differ, GET on the
topic returns the value of each, under "partitions".

With \`?isGlobal=true\`, a request addresses the topic's global policy. That applies where the topic has no local one,
and reaches its [remote clusters](geo-replication.md#global-topic-policies). The CLI's option is \`--global\`.

| Namespace policy | Topic policy | Value | Default | Has effect |
|---|---|---|---|---|
${policyRows().join('\n')}
`;
}

function differencesPage(): string {
  const code = (texts: readonly string[]): string => texts.map((text) => `\`${text}\``).join(', ');
  const differences = deliberateDifferences.map(({ situation, pulsar, daybook, reason }) => [situation, pulsar, daybook, reason]);
  const fields = ignoredFields.map(({ message, fields: names, reason }) => [message, code(Object.values(names)), reason]);
  const parameters = ignoredParameters.map(({ names, paths, reason }) => [code(names), paths ? code(paths) : 'all', reason]);
  return `# Differences from Pulsar

Generated from the tables in the source by \`npm run docs\`; do not edit. The [REST API](rest-api.md#differences-from-pulsar) lists
the admin calls that respond differently.

## Behaviour

A differential test runs random programs on the Java client against both brokers.
Daybook differs on purpose in these situations, mostly where Pulsar loses messages, repeats them or stalls.

${table(['Situation', 'Pulsar 4.0.8', 'Daybook', 'Reason'], differences)}
## Ignored protocol fields

These fields of the binary protocol are accepted without effect. None changes delivery, deletion or security.

${table(['Command or message', 'Fields', 'Reason'], fields)}
## Ignored REST options

An option that would change delivery, deletion or security either takes effect or is refused. Unknown query parameters
and body fields are ignored, as in Pulsar, so check their spelling. These known ones are only hints:

${table(['Query parameter', 'Routes', 'Reason'], parameters)}
${table(['Policy', 'Reason'], ignoredPolicies())}`;
}

function routesPage(): string {
  const sections = Array.from(
    Map.groupBy(describedRoutes(), ({ path }) => areaOf(path)),
    ([area, routes]) => `## ${area}\n\n| Method | Path | Description | Access |\n|---|---|---|---|\n${routes.map(routeRow).join('\n')}\n`,
  );
  return `# REST routes

Generated from the routes in the source by \`npm run docs\`; do not edit. [REST API](reference/rest-api.md) explains the conventions, the
status codes and the differences from Pulsar.

${sections.join('\n')}`;
}

function routeRow({ method, path, rule, schema }: DescribedRoute): string {
  const asked = Object.keys(schema.querystring?.properties ?? {}).map((name) => `\`?${name}=\``);
  return `| ${method} | \`${path}\` | ${cell([schema.summary, ...asked].join(' '))} | ${rules[rule]} |`;
}

/** The messages of the .proto files, a line each, so that no program has to parse them when it starts. */
function protobufSchema(): string {
  const protocols = Object.entries({ records: 'records.proto', bookie: 'bookie/bookie.proto', message: 'message/message.proto' }).map(
    ([name, file]) => {
      const { root: parsed, package: scope = '' } = protobuf.parse(readFileSync(join(root, 'packages/proto/src', file), 'utf8'));
      const messages = (parsed.lookup(scope) as protobuf.Namespace).nestedArray.filter((one) => !(one instanceof protobuf.Service));
      return `  ${name}: {\n${messages.map((one) => `    ${one.name}: ${JSON.stringify(one.toJSON())},\n`).join('')}  },\n`;
    },
  );
  return `// Made from the .proto files of this package by \`npm run docs\`; do not edit.\nexport const schema = {\n${protocols.join('')}};\n`;
}

/** Each table of errors registers itself when its file is loaded: so load whatever the packages export, tests' helpers aside. */
async function loadAllPackages(): Promise<void> {
  for (const name of readdirSync(join(root, 'packages'))) {
    const folder = join(root, 'packages', name);
    const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { exports: Record<string, string | object> };
    for (const [subPath, file] of Object.entries(exports)) {
      // The others are bundles, which define no errors of the servers.
      if (typeof file === 'string' && !/testing|conformance/.test(subPath)) await import(pathToFileURL(join(folder, file)).href);
    }
  }
}

const retryTexts = { never: 'no', later: 'yes' } as const;

function errorsPage(tables: readonly DefinedErrors[]): string {
  const sections = [...tables]
    .sort((a, b) => (a.area < b.area ? -1 : 1))
    .map(({ area, table: errors }) => {
      const rows = Object.entries(errors).map(
        ([key, { retry, text }]) => `| \`${area}_${key}\` | ${retryTexts[retry]} | ${cell(exampleText(text))} |`,
      );
      return `## ${area}\n\n| Code | Retryable | Message |\n|---|---|---|\n${rows.join('\n')}\n`;
    });
  return `# Errors

Generated from the tables in the source by \`npm run docs\`; do not edit.

Programs should match on the error code, never on the message. A retryable error can succeed if the same request is sent
again later. \`<...>\` marks a placeholder. With \`DAYBOOK_DEBUG=1\`, commands also print the code, stack trace and causes.

${sections.join('\n')}`;
}

/** The text of an error with the names of its parameters in place of their values. */
export function exampleText(text: (...values: never[]) => string): string {
  const names = parameterNames(text);
  const placeholders = names.map((name) => `<${words(name)}>`);
  return (text as (...values: string[]) => string)(...placeholders);
}

function parameterNames(text: (...values: never[]) => string): string[] {
  const head = /^\(?([^()=]*)\)?\s*=>/.exec(text.toString())?.[1] ?? '';
  return head
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
}

const words = (camelCase: string): string => camelCase.replaceAll(/([a-z])([A-Z])/g, (_all, a: string, b: string) => `${a} ${b.toLowerCase()}`);
const cell = (text: string): string => text.replaceAll('|', '\\|').replaceAll('<', '&lt;').replaceAll('\n', ' ');

function configurationPage(): string {
  return `# Configuration

Generated from the schemas in the source by \`npm run docs\`; do not edit.

For example, \`daybook standalone --set maxMessageSize=1048576\`. Settings come from three sources, and later ones
override earlier ones:

1. A JSON file, with comments allowed, or a [Pulsar or BookKeeper .conf file](cli.md#pulsar-and-bookkeeper-conf-files):
   \`--config FILE\` or \`DAYBOOK_CONFIG=FILE\`. Relative key and certificate paths
   (\`...FilePath\`, \`file:PATH\`) resolve against the file's directory.
2. Environment variables: \`maxMessageSize\` becomes \`DAYBOOK_MAX_MESSAGE_SIZE\`. Lists are comma-separated.
3. The command line: \`--set KEY=VALUE\`, or a dedicated flag for common settings (\`daybook broker --help\`).

An unknown key or invalid value stops startup with exit code 2 (unsupported keys in a .conf file are only reported, unless
they enable a protection). [\`daybook config check\`](cli.md#check-a-configuration) runs the same validation.
The error lists each problem, its source and the allowed
values. Names and units match Pulsar's and BookKeeper's where the meaning is the same.

*Roles* names the servers that take a setting: \`daybook standalone\`, \`broker\`, \`bookie\` and \`autorecovery\`.

## Other environment variables

| Variable | Purpose |
|---|---|
| \`DAYBOOK_DEBUG=1\` | prints error codes, stack traces and causes |
| \`DAYBOOK_CONTEXTS\` | the file used by \`daybook admin contexts\` |
| \`DAYBOOK_URL\`, \`DAYBOOK_TOKEN\` | defaults for \`--url\` and \`--token\` in client commands |
| \`DAYBOOK_METADATA\` | also the default for \`daybook ledger --metadata\` |
| \`DAYBOOK_JAVA\`, \`DAYBOOK_ZOOKEEPER_CLASSPATH\` | locate the ZooKeeper that \`daybook cluster\` starts |

${settingsTables({
  broker: configKeys(reference.brokerProcessConfigSchema),
  bookie: configKeys(reference.bookieProcessConfigSchema),
  autorecovery: configKeys(reference.autoRecoveryProcessConfigSchema),
  standalone: configKeys(reference.standaloneConfigSchema),
})}`;
}
