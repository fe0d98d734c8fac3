import { defineErrors } from '@daybook/runtime';

export const schemaErrors = defineErrors('SCHEMA', {
  INVALID: { retry: 'never', text: (detail: string) => `Invalid schema definition: ${detail}` },
  INCOMPATIBLE: { retry: 'never', text: (detail: string) => `Incompatible schema: ${detail}` },
  NOT_FOUND: { retry: 'never', text: () => 'Schema not found' },
  UPDATES_DISABLED: {
    retry: 'never',
    text: () => 'Schema not found and schema auto updating is disabled: an operator has to add it (policy isAllowAutoUpdateSchema)',
  },
  REQUIRED: {
    retry: 'never',
    text: (topic: string) => `${topic} has a schema, and rejects producers without one (policy schemaValidationEnforced)`,
  },
  UNWRITABLE: { retry: 'never', text: (type: string) => `Messages of type ${type} cannot be written as text: publish them with a client` },
  VALUE_INVALID: { retry: 'never', text: (type: string, detail: string) => `The value is not a valid ${type}: ${detail}` },
  TOO_MANY_VERSIONS: {
    retry: 'never',
    text: (max: number) => `A topic's schema is limited to ${max} versions: delete them with force, then upload the schema again`,
  },
});
