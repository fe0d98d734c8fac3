import { anyMessageIdText } from '@daybook/proto/browser';
import { type FormEvent, useState } from 'react';
import { pairIn } from '../../src/filter-pair.js';
import { positionText } from '../../src/positions.js';
import type { MessageFilter, Scan } from '../api/messages.js';
import { physicalTopics } from '../api/partitions.js';
import { Field } from '../ui/form-dialog.js';
import { Failure } from '../ui/parts.js';
import { messageIdIn } from './replay.js';

/** Asks where to start and what to look for. */
export function ScanForm({ topic, start }: { topic: string; start(scan: Scan): void }) {
  const [place, setPlace] = useState('newest');
  const [hasFilters, setHasFilters] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  const submit = async (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget);
    try {
      const from = place === 'position' ? await startAt(topic, String(fields.get('position'))) : { topic };
      const direction = place === 'newest' ? 'backward' : 'forward';
      start({ ...from, direction, filter: filterIn(fields) });
      setError(null);
    } catch (failure) {
      setError(failure as Error);
    }
  };
  return (
    <form className="look" onSubmit={(event) => void submit(event)}>
      <select aria-label="Start position" value={place} onChange={({ target }) => setPlace(target.value)}>
        <option value="newest">Newest</option>
        <option value="oldest">Oldest</option>
        <option value="position">From a message</option>
      </select>
      {place === 'position' && <input name="position" required aria-label="Message ID" placeholder="Message ID" />}
      <input name="search" type="search" aria-label="Search in key, properties or text" placeholder="Search key, properties, text   /" />
      <button type="button" className="button" aria-expanded={hasFilters} onClick={() => setHasFilters(!hasFilters)}>
        Filters
      </button>
      <button type="submit" className="button">
        Search
      </button>
      {hasFilters && (
        <div className="filters">
          <Field label="Key">
            <input name="key" autoComplete="off" spellCheck={false} />
          </Field>
          <Field label="Property">
            <input name="property" placeholder="source=web" autoComplete="off" spellCheck={false} />
          </Field>
          <Field label="JSON field">
            <input name="field" placeholder="customer.city=Oslo" autoComplete="off" spellCheck={false} />
          </Field>
          <Field label="Published from">
            <input name="since" type="datetime-local" step="1" />
          </Field>
          <Field label="Published until">
            <input name="until" type="datetime-local" step="1" />
          </Field>
        </div>
      )}
      <Failure error={error} />
    </form>
  );
}

async function startAt(topic: string, text: string): Promise<Pick<Scan, 'topic' | 'cursor'>> {
  const id = messageIdIn(text);
  const [holder = topic] = await physicalTopics(topic, id);
  // In the id of a REST publish, the third number is the partition and not an index in a batch.
  const mayBePartition = text.split(':').length === 3 && holder.endsWith(`-partition-${id.batchIndex}`);
  return { topic: holder, cursor: mayBePartition ? positionText(id) : anyMessageIdText(id) };
}

function filterIn(fields: FormData): MessageFilter {
  const textOf = (name: string) => String(fields.get(name) ?? '');
  const [text, key, since, until] = [textOf('search').trim(), textOf('key'), textOf('since'), textOf('until')];
  const [property, field] = [pairIn(textOf('property')), pairIn(textOf('field'))];
  return {
    ...(text !== '' && { text }),
    ...(key !== '' && { key }),
    ...(property && { properties: { [property.name]: property.value ?? null } }),
    ...(field && { field: { path: field.name, ...(field.value !== undefined && { value: field.value }) } }),
    ...(since !== '' && { sinceMs: new Date(since).getTime() }),
    // The field has whole seconds, and means the whole of its second.
    ...(until !== '' && { untilMs: new Date(until).getTime() + 999 }),
  };
}
