/** docs/reference/websocket-extensions.md#presence states these. */
export const presenceLimits = {
  /** As JSON in UTF-8. */
  stateBytes: 1024,
  /** Of one user on one broker, over all topics. */
  statesPerSecond: 10,
  statesInBurst: 20,
  /** How many members a watcher gets. */
  listedCount: 100,
  membersCount: 100_000,
  /** Of one user on one topic. */
  tabsCount: 200,
  /** A tab stays so long after its connection has ended without a goodbye. */
  tabGraceMs: 10_000,
  /** The tabs of a failed broker stay so long. Their clients need about 15 s to notice a broker that hangs. */
  brokerGraceMs: 20_000,
} as const;
