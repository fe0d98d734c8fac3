/** What ends at once, and gives its place free. */
interface Ending {
  destroy(): void;
}

/** Which connection of a client this is: each has a higher number than those before. */
export interface Turn {
  readonly client: string;
  readonly number: number;
}

/** `KEY.NUMBER`, as a client says it; nobody else's key counts. Undefined: it says nothing, or nothing readable. */
export function turnOf(text: string | undefined, role: string | undefined): Turn | undefined {
  const [, key, number] = /^(\w{16,64})\.(\d{1,9})$/.exec(text ?? '') ?? [];
  return key === undefined ? undefined : { client: `${key} ${role ?? ''}`, number: Number(number) };
}

/**
 * A client whose network broke without a word comes back while the broker still takes its old connection for alive, and would find its name and its place taken. So the new
 * connection ends the earlier ones. Those of one turn belong together: they are for several partitions.
 */
export class EarlierSessions {
  readonly #sessions = new Map<string, Map<Ending, number>>();

  /** Before the client gets a place. False: it is late, as another one came after it. */
  end({ client, number }: Turn): boolean {
    const sessions = [...(this.#sessions.get(client) ?? [])];
    for (const [session, its] of sessions) if (its < number) session.destroy();
    return sessions.every(([, its]) => its <= number);
  }

  add({ client, number }: Turn, session: Ending): void {
    const sessions = this.#sessions.getOrInsertComputed(client, () => new Map<Ending, number>());
    sessions.set(session, number);
  }

  remove({ client }: Turn, session: Ending): void {
    const sessions = this.#sessions.get(client);
    sessions?.delete(session);
    if (sessions?.size === 0) this.#sessions.delete(client);
  }
}
