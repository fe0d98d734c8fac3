import type { Client, Producer } from '@daybook/client';
import { keysCount } from './arrivals.ts';

/** `steady` keeps five small messages in flight. `bursts` sends about 90 of 1 KiB a second, also while no broker answers. */
export type Pace = 'steady' | 'bursts';
/** The JSON of a message. */
export type Numbered = [origin: string, number: number];

const sendersCount = 5;
const burstMs = 150;
const burstPayloadBytes = 1024;

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Publishes the numbers from 0 to one topic, through one client. */
export class Origin {
  readonly name: string;
  readonly failures: string[] = [];
  sentCount = 0;
  confirmedCount = 0;
  /** The longest wait for a receipt since this was last reset. */
  longestMs = 0;
  readonly #producer: Producer;
  #isStopped = false;

  constructor(name: string, client: Client, topic: string, pace: Pace) {
    this.name = name;
    this.#producer = client.producer(topic);
    if (pace === 'bursts') void this.#sendBursts();
    else for (let sender = 0; sender < sendersCount; sender++) void this.#sendSteadily();
  }

  get hasAllAnswers(): boolean {
    return this.confirmedCount + this.failures.length === this.sentCount;
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #sendSteadily(): Promise<void> {
    while (!this.#isStopped) {
      await this.#send(this.sentCount++, 0);
      await pause(1);
    }
  }

  /** Consecutive messages with one key share an entry. Bursts of batches alternate with bursts of single messages. */
  async #sendBursts(): Promise<void> {
    for (let batchCount = 3; !this.#isStopped; batchCount = batchCount === 1 ? 3 : 1) {
      for (let key = 0; key < keysCount; key++) {
        for (let index = 0; index < batchCount; index++) void this.#send(this.sentCount + index * keysCount + key, burstPayloadBytes);
      }
      this.sentCount += batchCount * keysCount;
      await pause(burstMs);
    }
  }

  async #send(number: number, bytesMin: number): Promise<void> {
    const sentMs = performance.now();
    const text = JSON.stringify([this.name, number] satisfies Numbered).padEnd(bytesMin);
    try {
      await this.#producer.send(text, { key: `k${number % keysCount}` });
      this.confirmedCount++;
    } catch (error) {
      this.failures.push(`${this.name}: ${(error as Error).message}`);
    }
    this.longestMs = Math.max(this.longestMs, performance.now() - sentMs);
  }
}
