export interface NewPartitionedTopic {
  readonly partitions: number;
  readonly properties: ReadonlyMap<string, string>;
}

export interface Deletion {
  readonly force: boolean;
  /** Deletes only the incarnation with this tag. Any other rejects with `TOPIC_OTHER_INCARNATION`, or as not found. */
  readonly tag?: string | undefined;
  /** A topic with unconsumed messages rejects with `TOPIC_UNCONSUMED`. */
  readonly ifConsumed?: boolean;
}
