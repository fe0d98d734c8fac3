import { defineErrors } from '@daybook/runtime';

/** Reasons why a bookie refuses this process's connections. */
export const bookieAccessErrors = defineErrors('BOOKIE_ACCESS', {
  NO_CERTIFICATE: {
    retry: 'never',
    text: (bookieId: string) =>
      `bookie ${bookieId} requires TLS with a cluster certificate: configure this process with bookkeeperTLSCertificateFilePath, ` +
      'bookkeeperTLSKeyFilePath and bookkeeperTLSTrustCertsFilePath',
  },
  BAD_CERTIFICATE: {
    retry: 'never',
    text: (bookieId: string, detail: string) => `the TLS connection to bookie ${bookieId} failed: ${detail}`,
  },
  ENTRY_REFUSED: {
    retry: 'never',
    text: (bookieId: string, bytes: number) =>
      `Apache bookie ${bookieId} closed the connection on an entry of ${bytes} bytes: raise its nettyMaxFrameSizeBytes`,
  },
  OTHER_SECRET: {
    retry: 'never',
    text: (bookieId: string) =>
      `bookie ${bookieId} requires the cluster secret, which is missing or different in this process: set the same clusterSecret, or DAYBOOK_CLUSTER_SECRET`,
  },
});
