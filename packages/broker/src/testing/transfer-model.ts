/** What clients know of a transaction. `committing`: they asked for a commit and got no response. */
export type KnownOutcome = 'open' | 'committing' | 'committed' | 'aborted';

/**
 * Judges transactions by what clients see. Each one acknowledges some inputs and publishes `ID/INPUT` for each of them to
 * every output topic. Messages outside transactions are `plain/N`. A violation is thrown.
 */
export class TransferModel {
  readonly inputs: string[] = [];
  readonly outcomes = new Map<string, KnownOutcome>();
  /** By output topic: the messages that must be there in the end. */
  readonly #owed = new Map<string, Set<string>>();

  owe(topic: string, text: string): void {
    this.#owed.set(topic, (this.#owed.get(topic) ?? new Set<string>()).add(text));
  }

  delivered(topic: string, text: string): void {
    const outcome = this.outcomes.get(text.split('/')[0] as string);
    if (outcome === 'open' || outcome === 'aborted') throw new Error(`isolation: ${topic} delivered ${text} of an ${outcome} transaction`);
    this.owe(topic, text);
  }

  /** `contents`: all that a new reader gets from each output topic after every transaction has ended. */
  checkEnd(contents: ReadonlyMap<string, readonly string[]>): void {
    const transfers = new Set<string>();
    for (const [topic, texts] of contents) {
      for (const text of texts) this.delivered(topic, text);
      for (const text of this.#owed.get(topic) ?? []) if (!texts.includes(text)) throw new Error(`durability: ${topic} has lost ${text}`);
      for (const input of this.inputs) {
        const copies = texts.filter((text) => text.endsWith(`/${input}`));
        if (copies.length !== 1) throw new Error(`exactly once: ${topic} has ${copies.length} copies of ${input}: ${copies}`);
        transfers.add(copies[0] as string);
      }
    }
    if (transfers.size !== this.inputs.length) throw new Error('atomicity: the output topics show different transactions');
  }
}
