import { connect } from '../../../src/client/client.js';

/** One client of a system, as the benchmark of coordination uses it. */
export interface Coordinator {
  put(key: string, value: string): Promise<unknown>;
  /** Prepares a contender for a lock. The result acquires the lock, and resolves to the function that releases it. */
  contender(name: string): Promise<() => Promise<() => Promise<void>>>;
  /** Resolves once the watch is established. */
  watch(key: string, onEvent: () => void): Promise<void>;
  register(key: string, value: string, ttlMs: number, onLost: () => void): Promise<void>;
  close(): void;
}

/** Kvorum's TypeScript client, with its default options. */
export function kvorumCoordinator(nodes: readonly string[]): Coordinator {
  const client = connect({ nodes });
  return {
    put: (key, value) => client.put(key, value),
    contender: async (name) => async () => {
      const lock = await client.lock(name);
      return () => lock.release();
    },
    watch: (key, onEvent) => {
      const watch = client.watch({ key });
      void (async () => {
        for await (const _ of watch) onEvent();
      })();
      return watch.ready;
    },
    register: async (key, value, ttlMs, onLost) => {
      const { lost } = await client.register(key, value, { ttlMs });
      lost.addEventListener('abort', onLost);
    },
    close: () => client.close(),
  };
}
