export interface Connection {
  close(): void;
}

export interface Publisher extends Connection {
  send(): void;
}

/** A topic or stream with one durable subscription. A refused message or a lost connection ends the benchmark. */
export interface Driver {
  create(options?: { partitions?: number; isSubscribed?: boolean }): Promise<void>;
  remove(): Promise<void>;
  publisher(messageBytes: number, onReceipt: () => void): Promise<Publisher>;
  /** Acknowledges each message. */
  consumer(onMessage: () => void): Promise<Connection>;
}
