/** The addresses of the cluster that clients are sent to, under Pulsar's names. At least one is for the binary protocol. */
export type MigrationTarget = Readonly<Partial<Record<'serviceUrl' | 'serviceUrlTls' | 'brokerServiceUrl' | 'brokerServiceUrlTls', string>>>;

/** Persisted. Without `migrated`, only the namespaces that are marked themselves go to the target. */
export interface ClusterMigration {
  readonly migrated: boolean;
  readonly migratedClusterUrl: MigrationTarget;
}

/** The key of {@link ClusterMigration} among the dynamic settings and in the broker's policies. */
export const clusterMigrationKey = 'clusterMigration';
