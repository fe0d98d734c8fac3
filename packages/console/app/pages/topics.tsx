import { type FormEvent, useDeferredValue, useMemo, useState } from 'react';
import type { TopicRows } from '../../src/answers.ts';
import { topicIn } from '../../src/form-values.ts';
import { topicsMax, useTopics } from '../api/queries.ts';
import { adminPath, call } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { count, plural } from '../ui/format.ts';
import { Failure, FilterField } from '../ui/parts.tsx';
import { belongsTo, useAccess, useMayChange } from '../ui/rights.ts';
import { linkTo, linkToTopic, replaceRoute, useRoute } from '../ui/route.ts';
import { type ColumnName, type Row, TopicTable } from './topic-table.tsx';

export function TopicsPage() {
  return belongsTo(useAccess(), 'admin') ? <TopicList /> : <OpenByName />;
}

function TopicList() {
  const { query } = useRoute();
  const { isSuperuser, tenants } = useAccess();
  const tenant = isSuperuser ? undefined : (tenants.find((name) => name === query.get('tenant')) ?? tenants[0]);
  const filter = query.get('filter') ?? '';
  const [order, setOrder] = useState<{ field: ColumnName; isDescending: boolean }>({ field: 'topic', isDescending: false });
  const [isSearchedThere, setSearchedThere] = useState(false);
  const { data, error } = useTopics(isSearchedThere ? filter : '', tenant);
  if (data !== undefined && data.total > topicsMax && !isSearchedThere) setSearchedThere(true);
  const wanted = useDeferredValue(filter);
  const rows = useMemo(() => sorted(rowsOf(data, wanted), order.field, order.isDescending), [data, wanted, order]);
  const sortBy = (field: ColumnName) => setOrder({ field, isDescending: order.field === field ? !order.isDescending : field !== 'topic' });
  return (
    <div className="page-of-list">
      <div className="title">
        <h1>Topics</h1>
        <p className="muted" aria-live="polite">
          {data !== undefined &&
            (rows.length === data.total ? plural(data.total, 'topic') : `${count(rows.length)} of ${plural(data.total, 'topic')}`)}
        </p>
        {tenants.length > 1 && (
          <select aria-label="Tenant" value={tenant} onChange={({ target }) => replaceRoute(linkTo(['topics'], { tenant: target.value }))}>
            {tenants.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
        <FilterField label="Filter by name" />
        <NewTopic tenant={tenant} />
      </div>
      <Failure error={error} />
      {data !== undefined && data.silent.length > 0 && (
        <Failure error={new Error(`${data.silent.join(', ')} did not respond: the rates of its topics are missing`)} />
      )}
      {data !== undefined && <TopicTable rows={rows} order={order} sortBy={sortBy} />}
    </div>
  );
}

function rowsOf(data: TopicRows | undefined, filter: string): Row[] {
  const wanted = filter.toLowerCase();
  const found = (data?.rows ?? []).filter(([topic]) => String(topic).toLowerCase().includes(wanted));
  return found.map((values) => Object.fromEntries(values.map((value, index) => [data?.columns[index], value ?? undefined])) as unknown as Row);
}

function sorted(rows: Row[], field: ColumnName, isDescending: boolean): Row[] {
  const sign = isDescending ? -1 : 1;
  return rows.sort((a, b) => {
    const left = a[field] ?? -1;
    const right = b[field] ?? -1;
    return left === right ? (a.topic < b.topic ? -1 : 1) : left < right ? -sign : sign;
  });
}

/** For whoever may use some topics, and not see all. */
function OpenByName() {
  const [error, setError] = useState<Error | null>(null);
  const open = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    try {
      location.hash = linkToTopic(topicIn(String(new FormData(event.currentTarget).get('name'))));
    } catch (failure) {
      setError(failure as Error);
    }
  };
  return (
    <>
      <div className="title">
        <h1>Topics</h1>
      </div>
      <p className="muted">Only admins can list topics. Open one on which your role may produce or consume.</p>
      <form className="look" onSubmit={open}>
        <input name="name" required aria-label="Topic name" placeholder="tenant/namespace/topic" spellCheck={false} />
        <button type="submit" className="button">
          Open
        </button>
        <Failure error={error} />
      </form>
    </>
  );
}

function NewTopic({ tenant }: { tenant: string | undefined }) {
  if (!useMayChange()) return null;
  return (
    <FormDialog
      opener="New topic"
      title="New topic"
      submit="Create"
      act={async (fields, attempt) => {
        const given = topicIn(String(fields.get('name')));
        const topic = given.replace(/^topic:/, 'persistent:');
        const count = Number(fields.get('partitions'));
        const segmentsCount = topic === given ? 0 : Math.max(1, count);
        if (segmentsCount > 0)
          await attempt.send(`${adminPath(topic).replace('/persistent/', '/scalable/')}?numInitialSegments=${segmentsCount}`, 'PUT');
        else await (count > 0 ? attempt.send(adminPath(topic, 'partitions'), 'PUT', count) : attempt.send(adminPath(topic), 'PUT'));
        await attempt.readBack(
          () => call<{ partitions: number }>(adminPath(topic, 'partitions')),
          ({ partitions }) => partitions >= count,
        );
        location.hash = linkToTopic(topic);
        return `Created ${given}.`;
      }}
    >
      <Field
        label="Name"
        hint={tenant === undefined ? 'orders, or tenant/namespace/orders. With topic:// in front, it is scalable.' : `${tenant}/namespace/orders`}
      >
        <input name="name" required defaultValue={tenant && `${tenant}/`} autoComplete="off" spellCheck={false} />
      </Field>
      <Field label="Partitions" hint="0 creates a non-partitioned topic. Each partition can be served by a different broker.">
        <input name="partitions" type="number" min="0" max="10000" defaultValue="0" />
      </Field>
    </FormDialog>
  );
}
