import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import { clearTimeout, performance, setTimeout } from '../../../base/timers.js';
import type { Quota } from '../../../access/quota.js';
import { WatchResponse } from '../multiplexed-watches.js';

/**
 * Charges a streamed response to the client's byte rate. Beyond that rate the socket is corked, so its writer sees
 * the backpressure of a slow reader. `client` returns null for an unlimited client.
 *
 * A multiplexed watch is corked in place of its shared socket. No other response is: Node 24 would omit its `drain`, and send its end before the held chunks.
 */
export function throttleStream(response: ServerResponse, quota: Quota, client: () => string | null): void {
  const write = response.write.bind(response) as (piece: string | Uint8Array, ...rest: unknown[]) => boolean;
  const gate = (): Pick<ServerResponse, 'cork' | 'uncork'> | null =>
    response instanceof WatchResponse ? response : response.socket;
  let timer: NodeJS.Timeout | undefined;
  const release = (): void => {
    timer = undefined;
    if (!response.writableEnded) gate()?.uncork(); // `end` uncorks the socket for the next response.
  };
  response.write = (piece: string | Uint8Array, ...rest: unknown[]): boolean => {
    const name = client();
    if (name !== null) {
      const nowMs = performance.now();
      const waitMs = quota.bytesWaitMs(name, nowMs);
      if (waitMs > 0 && timer === undefined) {
        gate()?.cork();
        timer = setTimeout(release, waitMs);
      }
      quota.transferred(name, Buffer.byteLength(piece), nowMs);
    }
    return write(piece, ...rest);
  };
  response.once('close', () => clearTimeout(timer));
}
