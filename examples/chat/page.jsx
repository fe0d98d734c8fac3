import { Client } from '@daybook/client';
import { useInbox, usePresence, useReader, useTableView } from '@daybook/client/react';
import { StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';

const client = new Client(BROKER_URL);
const name = new URLSearchParams(location.search).get('name') ?? `guest${Math.floor(Math.random() * 1000)}`;

function Room({ room }) {
  const topic = `chat-${room}`;
  const [draft, setDraft] = useState('');
  const { messages, state, error, hasOlder, loadOlder } = useReader(client, topic, { last: 20 });
  const { members } = usePresence(client, topic, { state: { name, isTyping: draft !== '' } });
  const { values: headlines } = useTableView(client, 'chat-headlines');

  async function send(event) {
    event.preventDefault();
    if (draft.startsWith('/headline ')) await client.producer('chat-headlines').send({ text: draft.slice('/headline '.length) }, { key: room });
    else await client.producer(topic).send(draft, { key: name });
    for (const [, user] of draft.matchAll(/@(\w+)/g)) await client.producer(`chat-inbox-${user}`).send(`${name} in ${room}: ${draft}`);
    setDraft('');
  }

  return (
    <section>
      <h1>{headlines.get(room)?.text ?? room}</h1>
      <p role="status">{error?.message ?? state}</p>
      <p id="here">
        {[...members.values()]
          .map((member) => (member?.isTyping ? `${member.name} (typing)` : member?.name))
          .sort()
          .join(', ')}
      </p>
      {hasOlder && (
        <button type="button" onClick={loadOlder}>
          Older messages
        </button>
      )}
      <ul id="room">
        {messages.map(({ id, key, text }) => (
          <li key={id}>
            {key}: {text}
          </li>
        ))}
      </ul>
      <form onSubmit={send}>
        <input
          aria-label="Message"
          placeholder="Text, @name or /headline text"
          required
          value={draft}
          onChange={({ target }) => setDraft(target.value)}
        />
        <button type="submit">Send</button>
      </form>
    </section>
  );
}

function Inbox() {
  const { messages, unread, isRead, markRead } = useInbox(client, `chat-inbox-${name}`);
  return (
    <section>
      <h2>
        Mentions of {name}: {unread} unread
      </h2>
      {messages.map((message) => (
        <button key={message.id} type="button" disabled={isRead(message)} onClick={() => markRead(message)}>
          {message.text}
        </button>
      ))}
    </section>
  );
}

function Chat() {
  const [room, setRoom] = useState('lobby');
  return (
    <>
      <select aria-label="Room" value={room} onChange={({ target }) => setRoom(target.value)}>
        <option>lobby</option>
        <option>kitchen</option>
      </select>
      <Room room={room} />
      <Inbox />
    </>
  );
}

createRoot(document.querySelector('main')).render(
  <StrictMode>
    <Chat />
  </StrictMode>,
);
