import type { Position, StoredMessage, TopicName } from '@daybook/proto';

/** One message: a whole entry, or one message of a batch. */
export interface MessageRef extends Position {
  readonly batch?: { readonly index: number; readonly size: number } | undefined;
}

/** What a consumer says about a message that it gives back. */
export interface Failure {
  /** At most `reasonLengthMax` characters. */
  readonly reason?: string | undefined;
  /** The message skips its remaining retries. No effect without a dead-letter policy. */
  readonly isFinal?: boolean | undefined;
}

/** A message on its way to another topic. */
export interface Letter {
  readonly position: MessageRef;
  readonly message: StoredMessage;
}

/** The subscription that dead-letters messages, or the dead-letter topic that redrives them. */
export interface Sender {
  /** The topic's full name. */
  readonly topicName: string;
  /** Undefined for a redrive. */
  readonly subscription?: string | undefined;
  /** Rises with each owner of the topic. Once an owner has searched a target, late sends of earlier owners are refused. */
  readonly epoch?: number;
}

/** A message that a redrive has stored for one subscription. */
export interface Redriven {
  readonly position: Position;
  readonly onlyFor: string;
  readonly message: StoredMessage;
}

/** Publishes dead letters and redriven messages to other topics. */
export interface DeadLetterPublisher {
  /** Which of these messages, as `ledger:entry[:index]`, are among the target's most recent entries. `cancels` cancels them there. */
  arrived(
    target: TopicName,
    sender: Sender,
    wanted: ReadonlySet<string>,
    options?: { readonly cancels?: boolean | undefined },
  ): Promise<ReadonlySet<string>>;
  /** Where a message with this key belongs that came from `origin`. That is another segment if its own is sealed. */
  homeOf?(origin: TopicName, key: string): Promise<TopicName>;
  /** All are stored when it resolves; after a failure some may be. */
  send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void>;
}

export interface RedriveRequest {
  /** Moves the backlog of this subscription instead of the pending dead letters. */
  readonly subscription?: string | undefined;
  /** Moves only these messages, as `ledger:entry[:index]`. */
  readonly messageIds?: readonly string[] | undefined;
  /** The origin is a message property, which any producer can set. Only superusers may follow it into another tenant. */
  readonly mayLeaveTenant: boolean;
}

export interface RedriveStatus {
  readonly status: 'NOT_RUN' | 'RUNNING' | 'SUCCESS' | 'CANCELLED';
  readonly moved: number;
  /** Messages that cannot be moved, and remain in the dead-letter topic. */
  readonly skipped: number;
  /** Dead letters that have not been consumed, redriven or deleted. */
  readonly pending: number;
  /** Why the redrive is retrying, or why it skipped a message; empty otherwise. */
  readonly lastError: string;
}
