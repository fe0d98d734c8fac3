import type { ClientError } from '../base/errors.ts';
import type { TableViewOptions } from '../base/types.ts';
import type { Client } from '../client.ts';
import { type Session, type Status, Store, useStore } from './store.ts';

export interface UseTableViewResult<T = unknown> extends Status {
  /** The latest value of each key. A value that is invalid is left out, and `error` says why. */
  readonly values: ReadonlyMap<string, T>;
}

type Data<T> = Omit<UseTableViewResult<T>, keyof Status>;

/** The rows of a topic. They are empty until all have been read, and after a failure. */
export function useTableView<T = unknown>(client: Client | undefined, topic: string, options: TableViewOptions<T> = {}): UseTableViewResult<T> {
  return useStore([client, topic, options], () => tableStore(client, topic, options))[0];
}

function tableStore<T>(client: Client | undefined, topic: string, options: TableViewOptions<T>): Store<Data<T>> {
  const open = (client: Client): Session<Data<T>> => {
    const handle = client.tableView<T>(topic, options);
    const values = new Map<string, T>();
    const errors = new Map<string, ClientError>();
    handle.on('change', (change) => {
      const { key } = change;
      errors.delete(key);
      try {
        if (change.value === undefined) values.delete(key);
        else values.set(key, change.value);
      } catch (error) {
        values.delete(key);
        errors.set(key, error as ClientError);
      }
      store.changed();
    });
    return { handle, read: () => ({ values: new Map(values), error: errors.values().next().value }) };
  };
  const store: Store<Data<T>> = new Store<Data<T>>({ values: new Map() }, client && (() => open(client)));
  return store;
}
