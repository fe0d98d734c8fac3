import { defineRequestErrors } from '../contract/request-errors.ts';

export const schemaErrors = defineRequestErrors('SCHEMA', {
  INVALID: { status: 422, retry: 'never', text: (detail: string) => `Invalid schema definition: ${detail}` },
  INCOMPATIBLE: { status: 409, retry: 'never', text: (detail: string) => `Incompatible schema: ${detail}` },
  NOT_FOUND: { status: 404, retry: 'never', text: () => 'Schema not found' },
  UPDATES_DISABLED: {
    status: 409,
    retry: 'never',
    text: () => 'Schema not found and schema auto updating is disabled: an operator has to add it (policy isAllowAutoUpdateSchema)',
  },
  REQUIRED: {
    status: 409,
    retry: 'never',
    text: (topic: string) => `${topic} has a schema, and rejects producers without one (policy schemaValidationEnforced)`,
  },
  UNWRITABLE: {
    status: 422,
    retry: 'never',
    text: (type: string) => `Messages of type ${type} cannot be written as text: publish them with a client`,
  },
  VALUE_INVALID: { status: 422, retry: 'never', text: (type: string, detail: string) => `The value is not a valid ${type}: ${detail}` },
  TOO_MANY_VERSIONS: {
    status: 409,
    retry: 'never',
    text: (max: number) => `A topic's schema is limited to ${max} versions: delete them with force, then upload the schema again`,
  },
});
