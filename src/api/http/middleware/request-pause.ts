import { KvorumError } from '../../../base/errors/error.js';
import { performance } from '../../../base/timers.js';
import type { ClientOrder, ClientPort } from '../../../replica/client-orders.js';

/** The longest wait that a refusal suggests, since CLIENT UNPAUSE may end the pause early. */
const RETRY_MS_MAX = 1000;

/** CLIENT PAUSE at the HTTP port. Requests for keys are refused instead of held: clients retry them, and they take no memory. */
export class RequestPause implements ClientPort {
  readonly #endMs = { read: 0, write: 0 };
  #openWrites = 0;
  readonly #onWriteEnded = (): void => void this.#openWrites--;

  get hasOpenWrites(): boolean {
    return this.#openWrites > 0;
  }

  obey(order: ClientOrder): readonly string[] {
    const endMs = this.#endMs;
    if (order.kind === 'unpause') endMs.read = endMs.write = 0;
    if (order.kind === 'pause') {
      const nowMs = performance.now();
      // As at the Redis port, a second pause can only extend the first or make it stricter.
      endMs.write = Math.max(endMs.write, nowMs + order.timeoutMs);
      if (order.mode === 'all' || endMs.read > nowMs) endMs.read = endMs.write;
    }
    return [];
  }

  /** Throws `busy` during a pause. `writes` tells whether a request to a route for writes has any. */
  admit(exchange: { onClose(listener: () => void): void }, needs: 'read' | 'write', writes: () => boolean): void {
    if (this.#endMs.write > 0) {
      const leftMs = this.#endMs[needs === 'write' && writes() ? 'write' : 'read'] - performance.now();
      const extra = { retry_after_ms: Math.ceil(Math.min(leftMs, RETRY_MS_MAX)) };
      if (leftMs > 0) throw new KvorumError('busy', 'The cluster is paused by CLIENT PAUSE', { extra });
    }
    if (needs === 'read') return;
    this.#openWrites++;
    exchange.onClose(this.#onWriteEnded);
  }
}
