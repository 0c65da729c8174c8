/** Events come late on a busy machine, so only one that never comes is a failure. */
export const PATIENCE_MS = 60_000;

/** Repeats `attempt` until it returns something, or fails after `timeoutMs`. Every attempt talks to a real server. */
export async function eventually<T>(
  what: string,
  timeoutMs: number,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  const end = performance.now() + timeoutMs;
  let last: unknown;
  // The pauses grow, because each attempt takes processor time from the server that it waits for.
  for (let pauseMs = 2; performance.now() < end; pauseMs = Math.min(1.5 * pauseMs, 100)) {
    try {
      const result = await attempt();
      if (result !== undefined) return result;
    } catch (error) {
      last = error;
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  throw new Error(`${what} did not happen within ${timeoutMs} ms: ${String(last)}`);
}
