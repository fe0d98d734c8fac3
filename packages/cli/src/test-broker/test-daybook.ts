// What a test sees of its broker. Imports nothing, as these types are installed without the rest.

/** `'10 minutes'`, `'1.5 hours'`, or milliseconds. */
export type Duration = number | `${number} ${'ms' | 'second' | 'seconds' | 'minute' | 'minutes' | 'hour' | 'hours' | 'day' | 'days'}`;

/**
 * `publish`: a message is refused, and not stored. `broker`: a message is stored, and the broker dies before it can say so; it is back at once. `delivery`: a message
 * comes twice.
 */
export type Fault = 'publish' | 'broker' | 'delivery';

export interface FaultOptions {
  /** To so many messages, one after the other. Default 1. */
  times?: number;
  /** Only on this topic, by its short or its full name. Default: any. */
  topic?: string;
}

export interface StartOptions {
  /** Everything is kept in memory, and gone with the broker. There is no other way here: `daybook standalone` keeps data on a disk. */
  memory?: true;
  /** On 127.0.0.1. Default: a free one. */
  port?: number;
  /** Settings of a broker, by their names in docs/configuration.md: `{ brokerDeduplicationEnabled: true }`. */
  settings?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  /** Requires tokens: {@link TestDaybook.adminToken}, a role's from {@link TestDaybook.tokenFor}, or user tokens from {@link TestDaybook.issuerKey}. */
  authentication?: boolean;
  /** The path of a file for `daybook apply`, which is applied before the start resolves. */
  apply?: string;
}

/** A broker for one test, in the test's own process. */
export interface TestDaybook {
  /** `http://127.0.0.1:PORT`, for clients. */
  readonly url: string;
  /** `pulsar://127.0.0.1:PORT`, for Pulsar's own clients. */
  readonly serviceUrl: string;
  readonly port: number;
  /** A superuser's token, if the broker was started with `authentication`. */
  readonly adminToken: string | undefined;
  /** Signs a token for a role, which has only the permissions that it is granted. It needs `authentication`. */
  tokenFor(role: string): Promise<string>;
  /** Registers an issuer for a tenant, and returns its key for `issueUserToken`. A second call returns the same key. */
  issuerKey(tenant: string): Promise<string>;
  /**
   * Moves the broker's time on: delayed messages come, old ones expire, time-outs pass, in their order. Consumers get a moment for what comes to them meanwhile.
   * A transaction gets a second of real time from its start. Clients stay connected, and tokens expire by the real time.
   */
  advance(duration: Duration): Promise<void>;
  /** The next message meets this fault. What a broker that dies has stored is still there when it is back. */
  failNext(fault: Fault, options?: FaultOptions): void;
  /** The broker dies, as by kill -9, and is back at the same address when this resolves. */
  restart(): Promise<void>;
  /** Idempotent. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
