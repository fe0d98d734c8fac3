import { Client } from '@daybook/client';
import { NumberedLoad, settleMaxMs, subscriptionTypes } from './load/numbered-load.ts';

export interface ClientProgramResult {
  problems: string[];
  sentCount: number;
  /** The longest that a call of `send` took. */
  longestMs: number;
}

/** One client that publishes to topics, and takes each with a subscription of every type, a reader and a table view. It runs in Node.js and in web pages. */
export class ClientProgram {
  readonly #client: Client;
  readonly #loads: NumberedLoad[];

  private constructor(client: Client, loads: NumberedLoad[]) {
    this.#client = client;
    this.#loads = loads;
  }

  static async start(url: string[], topics: string[]): Promise<ClientProgram> {
    const client = new Client({ url, timeoutMs: settleMaxMs });
    const startLoad = async (topic: string): Promise<NumberedLoad> => {
      const load = new NumberedLoad(topic);
      for (const type of subscriptionTypes) await load.consume(client, type, type);
      await load.follow(client);
      load.publish('client', client, 'steady');
      return load;
    };
    return new ClientProgram(client, await Promise.all(topics.map(startLoad)));
  }

  get sentCount(): number {
    return this.#loads.reduce((sum, load) => sum + load.sentCount, 0);
  }

  /** Sends no more, and says what is wrong once every call has its answer and everything has come. */
  async finish(): Promise<ClientProgramResult> {
    await Promise.all(this.#loads.map((load) => load.stopPublishing()));
    const problems = await Promise.all(this.#loads.map((load) => load.problems()));
    const longestMs = Math.max(...this.#loads.flatMap(({ origins }) => origins.map((origin) => origin.longestMs)));
    return { problems: problems.flat(), sentCount: this.sentCount, longestMs: Math.round(longestMs) };
  }

  async close(): Promise<void> {
    await this.#client.close({ timeoutMs: 1_000 });
  }
}
