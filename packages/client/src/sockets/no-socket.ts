/** Takes the place of node-socket.ts in bundles for browsers. An empty module would bring the bundler's CommonJS helpers with it. */
export function nodeOpener(): never {
  throw new Error('no WebSocket');
}
