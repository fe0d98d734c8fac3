/**
 * A chat in React, with history, presence, an inbox for mentions and a shared headline. Open it in two windows.
 *
 *     npm run example chat                        (then open http://127.0.0.1:3000)
 *     DAYBOOK_URL=http://127.0.0.1:8080 npm run example chat
 */
import { chatServer } from './chat/chat-server.ts';
import { brokerUrl, listen } from './surroundings.ts';

console.log(`Chat at ${await listen(await chatServer(await brokerUrl()))}`);
