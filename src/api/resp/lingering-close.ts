import type { Scheduler } from '../../base/scheduler.js';
import type { ClientSocket } from './types.js';

const LINGER_IDLE_MS = 2000;
const LINGER_TOTAL_MS = 10_000;

/**
 * Closes a connection whose client may still be sending, for example after QUIT. Unread bytes would cause a TCP reset,
 * which can discard the last reply, so the input is drained first (like lingering_close in nginx).
 */
export function lingeringClose(socket: ClientSocket, scheduler: Scheduler): void {
  const destroy = (): void => void socket.destroy();
  let cancelIdle = scheduler.after(LINGER_IDLE_MS, destroy);
  const cancelTotal = scheduler.after(LINGER_TOTAL_MS, destroy);
  socket.on('data', () => {
    cancelIdle();
    cancelIdle = scheduler.after(LINGER_IDLE_MS, destroy);
  });
  socket.once('close', () => {
    cancelIdle();
    cancelTotal();
  });
  socket.end();
  socket.resume();
}
