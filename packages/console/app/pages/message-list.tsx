import { type KeyboardEvent, memo, type ReactElement } from 'react';
import { isDeadLetter } from '../api/dead-letters.ts';
import { type Message, textOf } from '../api/messages.ts';
import { bytes, time } from '../ui/format.ts';
import { Badge } from '../ui/parts.tsx';
import './message-list.css';

/** More than two lines hold on a wide screen. */
const previewLengthMax = 400;

function previewOf(message: Message): string {
  const text = textOf(message);
  if (text === undefined) return `${bytes(message.size)} of binary data`;
  return text.length > previewLengthMax ? `${text.slice(0, previewLengthMax)}…` : text;
}

/** Decoding is too slow to repeat for every message whenever the list grows. */
const Row = memo(({ topic, message, isChosen, isTabStop, choose }: RowProps) => (
  <tr onClick={() => choose(message)}>
    <td>
      <button type="button" aria-pressed={isChosen} tabIndex={isTabStop ? 0 : -1}>
        {message.position}
      </button>
    </td>
    <td className="muted">{time(message.publishTime, { isShort: true })}</td>
    <td>
      <span className="key">{message.key}</span>
    </td>
    <td>
      <span className="preview">{previewOf(message)}</span>
      {message.properties.FAILURE_REASON !== undefined && <span className="reason muted">Failed: {message.properties.FAILURE_REASON}</span>}
      {message.isPendingLetter === false && isDeadLetter(topic, message) && <Badge>no longer pending</Badge>}
    </td>
  </tr>
));

interface RowProps extends Pick<MessageListProps, 'topic' | 'choose'> {
  message: Message;
  isChosen: boolean;
  /** The Tab key passes the list in one step. */
  isTabStop: boolean;
}

interface MessageListProps {
  topic: string;
  messages: readonly Message[];
  chosen: Message | undefined;
  choose(message: Message): void;
}

/** A click anywhere on a row, or an arrow key, chooses its message. */
export function MessageList({ topic, messages, chosen, choose }: MessageListProps): ReactElement {
  const tabStop = messages.find((message) => message === chosen) ?? messages[0];
  const move = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 'nextElementSibling', ArrowUp: 'previousElementSibling' }[event.key] as 'nextElementSibling' | undefined;
    const next = step && document.activeElement?.closest('tr')?.[step]?.querySelector('button');
    if (!next) return;
    event.preventDefault();
    next.focus();
    next.click();
  };
  return (
    <div className="list">
      <table aria-label="Messages" onKeyDown={move}>
        <thead>
          <tr>
            <th scope="col">ID</th>
            <th scope="col">Published</th>
            <th scope="col">Key</th>
            <th scope="col">Value</th>
          </tr>
        </thead>
        <tbody>
          {messages.map((message) => (
            <Row key={message.messageId} {...{ topic, message, choose }} isChosen={message === chosen} isTabStop={message === tabStop} />
          ))}
        </tbody>
      </table>
    </div>
  );
}
