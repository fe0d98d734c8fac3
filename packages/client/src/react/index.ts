export type { Status } from './store.js';
export { type UseInboxOptions, type UseInboxResult, useInbox } from './use-inbox.js';
export { type UsePresenceResult, usePresence } from './use-presence.js';
export { type UseReaderOptions, type UseReaderResult, useReader } from './use-reader.js';
export { type UseTableViewResult, useTableView } from './use-table-view.js';
