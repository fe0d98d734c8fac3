import { topicPath } from '@daybook/client';
import { typedPath } from '@daybook/runtime/text';
import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { printResponse } from '../../terminal/output.ts';

interface FileOptions extends ConnectionOptions {
  type?: string;
}

const pathOf = (topic: string, below: string): string => `/admin/v2/schemas/${topicPath(topic).replace(/^[^/]+\//, '')}/${below}`;

async function schemaIn(file: string, type: string | undefined): Promise<object> {
  return (await import('./schema-file.ts')).readSchemaFile(typedPath(file), type);
}

export function schemasCommand(): Command {
  const schemas = new Command('schemas').description('Manage topic schemas.');
  const add = (name: string, description: string) => withConnection(schemas.command(name)).description(description).argument('<topic>');
  const withFile = (command: Command) =>
    command
      .argument('<file>', 'an Avro definition (.avsc), or a schema as pulsar-admin or a Kafka schema registry prints it')
      .option('-t, --type <type>', 'schema type of a bare definition: AVRO (default) or JSON');
  add('get', 'print the latest schema, or one version')
    .argument('[version]', 'version number', wholeNumber(0))
    .action(async (topic: string, version: number | undefined, options: ConnectionOptions) => {
      printResponse(await clientOf(options).admin.call('GET', pathOf(topic, version === undefined ? 'schema' : `schema/${version}`)));
    });
  add('list', 'print all versions, oldest first').action(async (topic: string, options: ConnectionOptions) => {
    printResponse(((await clientOf(options).admin.call('GET', pathOf(topic, 'schemas'))) as { getSchemaResponses: unknown }).getSchemaResponses);
  });
  withFile(add('upload', 'add a schema version and print its number')).action(async (topic: string, file: string, options: FileOptions) => {
    const added = await clientOf(options).admin.call('POST', pathOf(topic, 'schema'), await schemaIn(file, options.type));
    printResponse((added as { version: unknown }).version);
  });
  withFile(add('check', 'test compatibility without uploading; exits with 1 if incompatible')).action(
    async (topic: string, file: string, options: FileOptions) => {
      const result = await clientOf(options).admin.call('POST', pathOf(topic, 'compatibility'), await schemaIn(file, options.type));
      const { compatibility, reason } = result as { compatibility: boolean; reason?: string };
      if (!compatibility) throw cliErrors.NOT_DONE(`${file} is incompatible: ${reason}`);
      printResponse(result);
    },
  );
  add('delete', "remove a topic's schema")
    .option('-f, --force', 'also delete earlier versions')
    .action(async (topic: string, options: ConnectionOptions & { force?: boolean }) => {
      printResponse(await clientOf(options).admin.call('DELETE', pathOf(topic, options.force ? 'schema?force=true' : 'schema')));
    });
  return schemas;
}
