/** Learns the protocol versions of a peer without making a link, from the refusal of a Hello (src/wire/PROTOCOL.md). */
import { randomBytes } from 'node:crypto';
import type { Scheduler } from '../../base/scheduler.js';
import {
  decodeAnswer,
  encodeHello,
  helloOf,
  VERSION_INQUIRY,
  type HelloRefused,
  type Identity,
} from '../../wire/handshake.js';
import { NONCE_BYTES } from '../../wire/protocol.js';
import { Connection } from './connection.js';
import type { ByteStream } from './streams.js';
import { DEFAULT_TIMINGS } from './timings.js';

/**
 * Resolves to the refusal that arrives on the dialled `stream`; null if no replica answers. `connectMs` bounds the wait for
 * the connection. A peer that accepts it is alive, and gets the usual time for a handshake.
 */
export function inquireVersions(
  stream: ByteStream,
  own: Identity,
  scheduler: Pick<Scheduler, 'after'>,
  connectMs: number,
): Promise<HelloRefused | null> {
  return new Promise((resolve) => {
    const nonce = randomBytes(NONCE_BYTES);
    const giveUp = (): void => connection.close('handshake_timeout', 'no answer in time');
    let cancel = scheduler.after(connectMs, giveUp);
    const connection: Connection = new Connection(stream, DEFAULT_TIMINGS, {
      onConnected: () => {
        cancel();
        cancel = scheduler.after(DEFAULT_TIMINGS.handshakeTimeoutMs, giveUp);
        stream.write([encodeHello(helloOf(own, VERSION_INQUIRY, nonce))]);
      },
      onFrame: (body) => {
        try {
          const answer = decodeAnswer(body, nonce);
          if (answer.outcome === 'refused') resolve(answer);
          connection.close('shutdown', 'the inquiry is answered');
        } catch (error) {
          connection.fail(error);
        }
      },
      onClosed: () => {
        cancel();
        resolve(null);
      },
    });
  });
}
