import { decodeMessage, encodeMessage, parseTopicName } from '@daybook/proto';
import type { DeadLetterPublisher } from '../../../common/contract/dead-letters.js';
import type { Handlers } from './peer-messages.js';
import type { Peers } from './peers.js';

const timeoutMs = 30_000;

/** The letterbox of another broker. Messages travel in their stored form, so no metadata is lost. */
export function peerLetterbox(peers: Peers, brokerId: string): DeadLetterPublisher {
  return {
    async arrived({ full: topic }, sender, wanted) {
      return new Set(await peers.call(brokerId, 'findLetters', { topic, sender, wanted: [...wanted] }, { timeoutMs }));
    },
    send({ full: topic }, sender, letters) {
      const positions = letters.map(({ position }) => position);
      const attachments = letters.map(({ message }) => encodeMessage(message));
      return peers.call(brokerId, 'storeLetters', { topic, sender, positions }, { attachments, timeoutMs });
    },
  };
}

/** The other end of {@link peerLetterbox}. */
export function letterboxService(letterbox: DeadLetterPublisher): Handlers {
  return {
    findLetters: async ({ topic, sender, wanted }) => [...(await letterbox.arrived(parseTopicName(topic), sender, new Set(wanted)))],
    storeLetters({ topic, sender, positions }, entries) {
      const letters = positions.map((position, index) => ({ position, message: decodeMessage(entries[index] as Buffer) }));
      return letterbox.send(parseTopicName(topic), sender, letters);
    },
  };
}
