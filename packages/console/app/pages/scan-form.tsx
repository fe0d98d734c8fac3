import { type FormEvent, useState } from 'react';
import { filterNames } from '../../src/search.ts';
import { Field } from '../ui/form-dialog.tsx';
import { localTime } from '../ui/format.ts';

interface ScanFormProps {
  query: URLSearchParams;
  start(query: Record<string, string>): void;
  edited(): void;
}

/** Asks where to start and what to look for. Its fields are the parameters of the address, with times in UTC. */
export function ScanForm({ query, start, edited }: ScanFormProps) {
  const textOf = (name: string): string => query.get(name) ?? '';
  const timeOf = (name: string): string => (Number.isNaN(Date.parse(textOf(name))) ? '' : localTime(Date.parse(textOf(name))));
  const filtersCount = filterNames.filter((name) => textOf(name) !== '').length;
  const [place, setPlace] = useState(query.get('start') ?? 'newest');
  const [isUnfolded, setUnfolded] = useState(filtersCount > 0);
  const submit = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const given = [...new FormData(event.currentTarget)].filter(([name, value]) => value !== '' && !(name === 'start' && value === 'newest'));
    const isTime = (name: string): boolean => name === 'since' || name === 'until';
    start(Object.fromEntries(given.map(([name, value]) => [name, isTime(name) ? new Date(String(value)).toISOString() : String(value)])));
  };
  return (
    <form className="look" onSubmit={submit} onChange={edited} onInvalid={() => setUnfolded(true)}>
      <select name="start" aria-label="Start position" value={place} onChange={({ target }) => setPlace(target.value)}>
        <option value="newest">Newest</option>
        <option value="oldest">Oldest</option>
        <option value="position">From a message</option>
      </select>
      {place === 'position' && <input name="position" required aria-label="Message ID" placeholder="Message ID" defaultValue={textOf('position')} />}
      <input
        name="search"
        type="search"
        aria-label="Search in key, properties or text"
        placeholder="Search key, properties, text   /"
        defaultValue={textOf('search')}
      />
      <button type="button" className="button" aria-expanded={isUnfolded} onClick={() => setUnfolded(!isUnfolded)}>
        Filters{filtersCount > 0 && ` (${filtersCount})`}
      </button>
      <button type="submit" className="button">
        Search
      </button>
      <div className="filters" hidden={!isUnfolded}>
        <Field label="Key">
          <input name="key" defaultValue={textOf('key')} autoComplete="off" spellCheck={false} />
        </Field>
        <Field label="Property">
          <input name="property" defaultValue={textOf('property')} placeholder="source=web" autoComplete="off" spellCheck={false} />
        </Field>
        <Field label="JSON field">
          <input name="field" defaultValue={textOf('field')} placeholder="customer.city=Oslo" autoComplete="off" spellCheck={false} />
        </Field>
        <Field label="Published from">
          <input name="since" defaultValue={timeOf('since')} type="datetime-local" step="1" />
        </Field>
        <Field label="Published until">
          <input name="until" defaultValue={timeOf('until')} type="datetime-local" step="1" />
        </Field>
      </div>
    </form>
  );
}
