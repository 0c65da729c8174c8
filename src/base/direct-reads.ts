import type { Readable } from 'node:stream';
import { withTurnAtOnce } from './scheduler.js';

/** A larger chunk comes from a busy sender, whose requests gain more by sharing a turn with other I/O. */
const LONE_CHUNK_BYTES = 512;

/** Shortens the way from the sockets of one kind, those of clients or those of peers, to the turn that serves them. */
export class DirectReads {
  #sockets = 0;
  /** The number of the socket that has delivered the last chunk. */
  #last = 0;

  /**
   * Makes a flowing socket emit each chunk directly. Node's streams otherwise schedule a further read after every chunk,
   * although a socket keeps reading by itself. The option `onread` would avoid that too, but accepted sockets lack it.
   * A paused socket, and the end of the input, take the ordinary way.
   *
   * Two chunks in a row from one socket suggest that no other sender has anything to batch, so the turn runs at once.
   */
  attach<S extends Readable>(socket: S): S {
    const push = socket.push.bind(socket);
    const number = ++this.#sockets;
    socket.push = (chunk: Buffer | null): boolean => {
      if (chunk === null || socket.readableFlowing !== true || socket.readableLength > 0) return push(chunk);
      const isLone = this.#last === number && chunk.length <= LONE_CHUNK_BYTES;
      this.#last = number;
      if (isLone) withTurnAtOnce(() => socket.emit('data', chunk));
      else socket.emit('data', chunk);
      return true;
    };
    return socket;
  }
}
