import { isDeadLetter } from '../api/dead-letters.js';
import { bytesOf, type Message, textOf } from '../api/messages.js';
import { Code } from '../ui/code.js';
import { bytes, time } from '../ui/format.js';
import { useMayChange } from '../ui/rights.js';
import { linkToTopic } from '../ui/route.js';
import { say } from '../ui/toasts.js';
import { MoveBackDialog } from './move-back.js';
import { ReplayDialog } from './replay.js';

interface MessageDetailProps {
  topic: string;
  message: Message;
  subscriptions: readonly string[];
  close(): void;
}

export function MessageDetail({ topic, message, subscriptions, close }: MessageDetailProps) {
  const { properties, payload, publishTime, eventTime, key, position, isTruncated } = message;
  const mayChange = useMayChange();
  const facts: [name: string, value: string | undefined, kind?: string][] = [
    ['Partition', message.partition?.toString()],
    ['Published', time(publishTime)],
    ['Event time', eventTime && time(eventTime)],
    ['Key', key],
    ['Schema version', message.schemaVersion?.toString()],
    ['Not decoded', message.decoded?.error],
    ['Size', `${bytes(message.size)}${isTruncated ? ', shown in part: download it for the rest' : ''}`],
    ...Object.entries(properties).map(([name, value]): [string, string, string] => [name, value, 'property']),
  ];
  return (
    <section ref={reveal} className="panel detail" aria-label={`Message ${position}`}>
      <header>
        <h2>{position}</h2>
        <div className="acts">
          <button
            type="button"
            className="button"
            disabled={!isSecureContext || isTruncated}
            title={isSecureContext ? undefined : 'Browsers allow copying only over HTTPS or on localhost'}
            onClick={() => void navigator.clipboard.writeText(textOf(message) ?? payload).then(() => say('Copied.'))}
          >
            Copy
          </button>
          {mayChange && subscriptions.length > 0 && (
            <ReplayDialog key={message.messageId} topic={topic} subscriptions={subscriptions} from={position.split(':', 2).join(':')} />
          )}
          {mayChange && isDeadLetter(topic, message) && <MoveBackDialog topic={topic} letter={message} subscriptions={subscriptions} />}
          <button type="button" className="button quiet" onClick={close}>
            Close
          </button>
        </div>
      </header>
      <dl className="facts">
        {facts.map(
          ([name, value, kind]) =>
            value !== undefined && (
              <div key={`${kind} ${name}`}>
                <dt>{name}</dt>
                <dd>{name === 'REAL_TOPIC' ? <a href={linkToTopic(value)}>{value}</a> : value}</dd>
              </div>
            ),
        )}
      </dl>
      <Code label="Payload" text={textOf(message) ?? dump(bytesOf(payload).slice(0, dumpedBytesMax))} />
    </section>
  );
}

/** On a narrow screen the details open below the list. */
function reveal(element: HTMLElement | null): void {
  if (matchMedia('(width <= 1000px)').matches) element?.scrollIntoView({ block: 'nearest' });
}

const dumpedBytesMax = 4096;

/** Sixteen bytes on a line, as hexadecimal numbers and as letters. */
function dump(octets: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < octets.length; at += 16) {
    const part = Array.from(octets.subarray(at, at + 16));
    const numbers = part.map((octet) => octet.toString(16).padStart(2, '0')).join(' ');
    const letters = part.map((octet) => (octet >= 0x20 && octet < 0x7f ? String.fromCharCode(octet) : '·')).join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${numbers.padEnd(48)} ${letters}`);
  }
  return lines.join('\n');
}
