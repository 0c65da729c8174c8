import { Buffer } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { clearTimeout, performance, setTimeout } from '../../../base/timers.js';
import type { Principal } from '../../../access/principal.js';
import { quotaName, type Quota } from '../../../access/quota.js';
import { WatchResponse } from '../multiplexed-watches.js';

/**
 * The name under which a request and its bytes are charged; null for an unlimited client. Renewals have limits of their
 * own, so that a client's other calls cannot cost it a lease.
 */
export function accountOf(
  principal: Principal,
  { headers, socket }: IncomingMessage,
  operation: string,
): string | null {
  const name = quotaName(principal, socket.remoteAddress ?? '');
  const isRenewal =
    operation === 'renew' || (operation === 'put' && 'x-kvorum-lock' in headers && 'if-match' in headers);
  return name !== null && isRenewal ? `renewals of ${name}` : name;
}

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
