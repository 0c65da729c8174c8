import type { Socket } from 'node:net';

type Done = (error?: Error | null) => void;

/**
 * Makes a socket emit `writeError` when a write fails, and go on reading. Node would destroy the socket, and so discard the
 * requests that the kernel has received from a client that closed without reading its replies.
 */
export function survivingWriteErrors<S extends Socket>(socket: S): S {
  const write = socket._write.bind(socket);
  const writev = socket._writev?.bind(socket);
  // A stream has one write in progress at a time, so one callback serves all of them.
  let done: Done = () => undefined;
  const onWritten: Done = (error) => {
    if (error) socket.emit('writeError');
    done();
  };
  socket._write = (chunk, encoding, callback): void => {
    done = callback;
    write(chunk, encoding, onWritten);
  };
  if (writev !== undefined) {
    socket._writev = (chunks, callback): void => {
      done = callback;
      writev(chunks, onWritten);
    };
  }
  return socket;
}
