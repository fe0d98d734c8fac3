import { type KeyboardEvent, memo, type ReactElement } from 'react';
import { type Message, textOf } from '../api/messages.js';
import { bytes, time } from '../ui/format.js';
import './message-list.css';

/** More than two lines hold on a wide screen. */
const previewLengthMax = 400;

/** Decoding is too slow to repeat for every message whenever the tail grows. */
const Preview = memo(({ message }: { message: Message }) => (
  <span className="preview">{textOf(message)?.slice(0, previewLengthMax) ?? `${bytes(message.size)} of binary data`}</span>
));

interface MessageListProps {
  messages: readonly Message[];
  chosen: Message | undefined;
  choose(message: Message): void;
}

/** A click anywhere on a row, or an arrow key, chooses its message. */
export function MessageList({ messages, chosen, choose }: MessageListProps): ReactElement {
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
            <tr key={message.messageId} onClick={() => choose(message)}>
              <td>
                <button type="button" aria-pressed={message.messageId === chosen?.messageId}>
                  {message.position}
                </button>
              </td>
              <td className="muted">{time(message.publishTime, { isShort: true })}</td>
              <td>
                <span className="key">{message.key}</span>
              </td>
              <td>
                <Preview message={message} />
                {message.properties.FAILURE_REASON !== undefined && <span className="reason muted">Failed: {message.properties.FAILURE_REASON}</span>}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
