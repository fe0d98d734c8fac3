import type { Feature } from '@daybook/metadata';

/** The stored formats that every live member of the cluster understands. Cheap enough to ask for each message. */
export interface Features {
  /** The lowest feature level among the registered brokers and bookies. */
  readonly level: number;
  supports(feature: Feature): boolean;
  /** `TOPIC_UPGRADE_PENDING`, naming a member to upgrade; undefined if the feature is supported. */
  refusal(feature: Feature): Error | undefined;
}
