export { Client } from './client.js';
export {
  AdminClient,
  type Awaitable,
  Consumer,
  type ConsumerOptions,
  Producer,
  type ProducerOptions,
  Reader,
  type ReaderOptions,
} from './compatibility.js';
export { ClientError, type ClientErrorCode } from './errors.js';
export type * from './generated/admin-calls.js';
export { recordSchema } from './record-schema.js';
export type { TableView } from './table-view.js';
export type { Transaction, TransactionOptions } from './transaction.js';
export type * from './types.js';
export { topicPath } from './url.js';
