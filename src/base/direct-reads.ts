import type { Readable } from 'node:stream';

/**
 * Makes a flowing socket emit each chunk directly. Node's streams otherwise schedule a further read after every chunk,
 * with a pass through the `nextTick` queue, although a socket keeps reading by itself. The option `onread` would avoid that
 * too, but accepted sockets do not have it. A paused socket, and the end of the input, take the ordinary way.
 */
export function readDirectly<S extends Readable>(socket: S): S {
  const push = socket.push.bind(socket);
  socket.push = (chunk: Buffer | null): boolean =>
    (chunk !== null && socket.readableFlowing === true && socket.readableLength === 0 && socket.emit('data', chunk)) ||
    push(chunk);
  return socket;
}
