/** Fields of PulsarApi.proto, by number, that the broker does not read. `message` is a command or a message inside one. */
export interface IgnoredFields {
  readonly message: string;
  readonly fields: Readonly<Record<number, string>>;
  readonly reason: string;
}

const fromConnect = 'The role always comes from the connection.';
const oneKind = 'The same coordinators serve ordinary and scalable topics.';
const brokerOnly = 'Only brokers send these.';

/**
 * None of these changes delivery, deletion or security: every other field acts or is refused. The list in
 * docs/reference/differences.md is generated from this table, and test/repository/ignored-fields.test.ts checks that it is complete.
 */
export const ignoredFields: readonly IgnoredFields[] = [
  { message: 'CONNECT', fields: { 2: 'auth_method' }, reason: 'Obsolete. A client without `auth_method_name` has no credentials.' },
  {
    message: 'CONNECT',
    fields: { 9: 'original_auth_method', 11: 'proxy_version' },
    reason: 'Informational. With authentication on, `original_principal` and `original_auth_data` are refused.',
  },
  {
    message: 'FeatureFlags',
    fields: {
      2: 'supports_broker_entry_metadata',
      3: 'supports_partial_producer',
      4: 'supports_topic_watchers',
      5: 'supports_get_partitioned_metadata_without_auto_creation',
      8: 'supports_scalable_topics',
      9: 'supports_tc_metadata_discovery',
    },
    reason: 'The broker sends nothing that needs these abilities of a client.',
  },
  { message: 'AUTH_RESPONSE', fields: { 1: 'client_version', 3: 'protocol_version' }, reason: 'The values from CONNECT stay in force.' },
  { message: 'LOOKUP', fields: { 3: 'authoritative' }, reason: 'Lookups are never redirected.' },
  { message: 'LOOKUP', fields: { 8: 'properties' }, reason: "Hints for plugins of Pulsar's load balancer." },
  { message: 'LOOKUP', fields: { 4: 'original_principal', 5: 'original_auth_data', 6: 'original_auth_method' }, reason: fromConnect },
  { message: 'PARTITIONED_METADATA', fields: { 3: 'original_principal', 4: 'original_auth_data', 5: 'original_auth_method' }, reason: fromConnect },
  {
    message: 'PRODUCER',
    fields: { 8: 'epoch', 9: 'user_provided_producer_name' },
    reason: 'A reconnecting producer gets its name back once its old connection fails a ping.',
  },
  { message: 'PRODUCER', fields: { 12: 'txn_enabled' }, reason: 'Every producer may use transactions.' },
  { message: 'SEND', fields: { 3: 'num_messages', 7: 'is_chunk', 8: 'marker' }, reason: "The message's own metadata decides." },
  { message: 'CLOSE_PRODUCER', fields: { 3: 'assignedBrokerServiceUrl', 4: 'assignedBrokerServiceUrlTls' }, reason: brokerOnly },
  { message: 'CLOSE_CONSUMER', fields: { 3: 'assignedBrokerServiceUrl', 4: 'assignedBrokerServiceUrlTls' }, reason: brokerOnly },
  { message: 'ACK', fields: { 4: 'validation_error' }, reason: 'The message is acknowledged like any other, as in Pulsar.' },
  { message: 'ACK', fields: { 5: 'properties' }, reason: "Only Pulsar's own compactor sends them." },
  {
    message: 'MessageIdData',
    fields: { 3: 'partition', 4: 'batch_index', 7: 'first_chunk_message_id' },
    reason: 'The consumer implies the partition, `ack_set` selects the messages of a batch, and clients name each chunk themselves.',
  },
  { message: 'TC_CLIENT_CONNECT_REQUEST', fields: { 3: 'scalable' }, reason: oneKind },
  { message: 'NEW_TXN', fields: { 4: 'scalable' }, reason: oneKind },
  ...['ADD_PARTITION_TO_TXN', 'ADD_SUBSCRIPTION_TO_TXN', 'END_TXN'].map((message) => ({ message, fields: { 5: 'scalable' }, reason: oneKind })),
  { message: 'Schema', fields: { 1: 'name' }, reason: 'A schema is named after its topic.' },
];
