/** A producer, consumer or reader of a connection. */
export interface ConnectionUse {
  readonly kind: 'producer' | 'consumer' | 'reader' | 'presence';
  /** Or the pattern of a consumer of several topics. */
  readonly topic: string;
  readonly subscription?: string | undefined;
  /** Undefined if the client has not chosen one. */
  readonly name?: string | undefined;
}

export interface ConnectionRow {
  readonly id: string;
  readonly broker: string;
  readonly protocol: string | undefined;
  readonly address: string;
  readonly role: string | undefined;
  readonly clientVersion: string | undefined;
  /** The broker that the client connected to, if that relays it. */
  readonly through: string | undefined;
  readonly sinceMs: number;
  readonly usesCount: number;
  readonly uses: readonly ConnectionUse[];
}

export interface ConnectionList {
  readonly total: number;
  readonly connections: readonly ConnectionRow[];
}
