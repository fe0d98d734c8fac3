export type { Status } from './store.ts';
export { type UseInboxOptions, type UseInboxResult, useInbox } from './use-inbox.ts';
export { type UsePresenceResult, usePresence } from './use-presence.ts';
export { type UseReaderOptions, type UseReaderResult, useReader } from './use-reader.ts';
export { type UseTableViewResult, useTableView } from './use-table-view.ts';
