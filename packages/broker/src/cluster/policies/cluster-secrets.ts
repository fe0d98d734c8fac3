type ClusterRecord = Readonly<Record<string, unknown>>;

/** Also matches misspelt and future fields. */
const secretField = /param(eter)?s$|password|secret|token/i;

/** A cluster record as responses and backups have it. */
export function withoutClusterSecrets(record: ClusterRecord): Record<string, unknown> {
  return Object.fromEntries(Object.entries(record).filter(([field]) => !secretField.test(field)));
}

/**
 * An update, with what a client cannot send back after reading the record: the credentials, unless their plugin changes, and
 * `replicatorRoles`, which Pulsar's tools drop.
 */
export function withKeptFields(update: ClusterRecord, before: ClusterRecord): Record<string, unknown> {
  const kept = ['replicatorRoles', ...(update.authenticationPlugin === before.authenticationPlugin ? ['authenticationParameters'] : [])];
  return { ...update, ...Object.fromEntries(kept.flatMap((field) => (update[field] == null && field in before ? [[field, before[field]]] : []))) };
}
