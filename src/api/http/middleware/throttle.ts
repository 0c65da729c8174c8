import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import type { Quota } from '../../../access/quota.js';

/**
 * Charges a streamed response to the client's byte rate. Beyond that rate the response is corked, so its writer sees
 * the backpressure of a slow reader. `client` returns null for an unlimited client.
 */
export function throttleStream(response: ServerResponse, quota: Quota, client: () => string | null): void {
  const write = response.write.bind(response) as (piece: string | Uint8Array, ...rest: unknown[]) => boolean;
  let timer: NodeJS.Timeout | undefined;
  const release = (): void => {
    clearTimeout(timer);
    timer = undefined;
    if (!response.writableEnded) response.uncork();
  };
  response.write = (piece: string | Uint8Array, ...rest: unknown[]): boolean => {
    const name = client();
    if (name !== null) {
      const nowMs = performance.now();
      const waitMs = quota.bytesWaitMs(name, nowMs);
      if (waitMs > 0 && timer === undefined) {
        response.cork();
        timer = setTimeout(release, waitMs);
      }
      quota.transferred(name, Buffer.byteLength(piece), nowMs);
    }
    return write(piece, ...rest);
  };
  const end = response.end.bind(response) as (...args: unknown[]) => ServerResponse;
  // Node 24 would send the end of a corked response before the chunks that it holds back.
  response.end = (...args: unknown[]): ServerResponse => {
    if (timer !== undefined) release();
    return end(...args);
  };
  response.once('close', () => clearTimeout(timer));
}
