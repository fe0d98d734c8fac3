import { useMemo } from 'react';
import type { Reason } from '../../src/answers.ts';
import { isDeadLetter } from '../api/dead-letters.ts';
import { useLive } from '../api/live.ts';
import { bytesOf, type Message, textOf } from '../api/messages.ts';
import { adminPath } from '../api/rest.ts';
import { Code, dump } from '../ui/code.tsx';
import { bytes, time } from '../ui/format.ts';
import { Failure, Reasons } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { linkToTopic } from '../ui/route.ts';
import { say } from '../ui/toasts.tsx';
import { MoveBackDialog } from './move-back.tsx';
import { ReplayDialog } from './replay.tsx';

interface MessageDetailProps {
  topic: string;
  message: Message;
  subscriptions: readonly string[];
  close(): void;
}

export function MessageDetail({ topic, message, subscriptions, close }: MessageDetailProps) {
  const { FAILURE_REASON: failure, ...properties } = message.properties;
  const isLetter = isDeadLetter(topic, message);
  const { isPendingLetter, payload, publishTime, eventTime, key, position, isTruncated } = message;
  const text = useMemo(() => textOf(message) ?? dump(bytesOf(message.payload)), [message]);
  const mayChange = useMayChange();
  const facts: [name: string, value: string | undefined, kind?: string][] = [
    ['Why it failed', failure],
    ['Dead letter', isLetter && isPendingLetter !== undefined ? (isPendingLetter ? 'pending' : 'moved back, consumed or expired') : undefined],
    ['Partition', message.partition?.toString()],
    ['Published', time(publishTime)],
    ['Event time', eventTime && time(eventTime)],
    ['Key', key],
    ['Schema version', message.schemaVersion?.toString()],
    ['Not decoded', message.decoded?.error],
    ['Size', bytes(message.size)],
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
            onClick={() =>
              void navigator.clipboard.writeText(textOf(message) ?? payload).then(
                () => say('Copied.'),
                () => say('The browser did not allow copying.'),
              )
            }
          >
            Copy
          </button>
          {mayChange && subscriptions.length > 0 && (
            <ReplayDialog key={message.messageId} topic={topic} subscriptions={subscriptions} from={position.split(':', 2).join(':')} />
          )}
          {isLetter && isPendingLetter !== false && <MoveBackDialog key={`move ${message.messageId}`} topic={topic} letter={message} />}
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
      <WhyKept topic={topic} message={message} />
      {isTruncated && <p className="note">This value is cut after 256 KiB. Download has all of it.</p>}
      <Code label="Payload" text={text} />
    </section>
  );
}

function WhyKept({ topic, message: { partition, position } }: Pick<MessageDetailProps, 'topic' | 'message'>) {
  const holder = partition === undefined ? topic : `${topic.replace(/-partition-\d+$/, '')}-partition-${partition}`;
  const path = adminPath(holder, 'message', position, 'explain');
  const { data, error, isPlaceholderData } = useLive<{ reasons: Reason[] }>(path);
  return (
    <div className="why-kept">
      <h3>Why it is still kept</h3>
      {error === null ? <Reasons reasons={isPlaceholderData ? [] : (data?.reasons ?? [])} /> : <Failure error={error} />}
    </div>
  );
}

/** On a narrow screen the details open below the list. */
function reveal(element: HTMLElement | null): void {
  if (matchMedia('(width <= 1000px)').matches) element?.scrollIntoView({ block: 'nearest' });
}
