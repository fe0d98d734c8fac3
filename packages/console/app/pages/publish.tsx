import { useQuery } from '@tanstack/react-query';
import { propertiesIn } from '../../src/form-values.ts';
import { publish } from '../api/publish.ts';
import { partsOf } from '../api/rest.ts';
import { schemasOf } from '../api/schemas.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { useMayChange } from '../ui/rights.ts';

export function PublishDialog({ topic }: { topic: string }) {
  if (!useMayChange()) return null;
  return (
    <FormDialog
      opener="Publish"
      openerClass="primary"
      title={`Publish to ${partsOf(topic).name}`}
      submit="Publish"
      ifUnknown="The message may have been stored: search for it before you publish it again."
      act={async (fields, attempt) => {
        const key = String(fields.get('key'));
        const delayS = Number(fields.get('delay'));
        const message = {
          payload: String(fields.get('payload')),
          properties: propertiesIn(String(fields.get('properties'))),
          ...(key !== '' && { key }),
          ...(delayS > 0 && { deliverAfterMs: delayS * 1000 }),
        };
        if (message.payload === '') attempt.confirm(key === '' ? 'The message is empty.' : 'The message is empty, so compaction deletes its key.');
        const position = await publish(topic, message, attempt);
        return topic.startsWith('persistent:') ? `Stored as ${position}.` : 'Sent to the connected consumers. This topic stores nothing.';
      }}
    >
      <Field label="Message">
        <textarea name="payload" rows={8} spellCheck={false} />
      </Field>
      <SchemaHint topic={topic} />
      <div className="fields">
        <Field label="Key">
          <input name="key" autoComplete="off" spellCheck={false} />
        </Field>
        <Field label="Deliver after (seconds)">
          <input name="delay" type="number" min="0" defaultValue="0" />
        </Field>
      </div>
      <Field label="Properties" hint="one per line: name=value">
        <textarea name="properties" rows={2} spellCheck={false} />
      </Field>
    </FormDialog>
  );
}

function SchemaHint({ topic }: { topic: string }) {
  const schema = useQuery({ queryKey: ['schemas', topic], queryFn: () => schemasOf(topic) }).data?.at(-1);
  return (
    schema && (
      <small className="muted">
        The broker encodes it with version {schema.version} of the topic's {schema.type} schema.
      </small>
    )
  );
}
