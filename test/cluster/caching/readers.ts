import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { BasicClientSideCache, createClient } from 'redis';
import type { Test } from 'tap';

export interface Read {
  /** Null if the read has failed. */
  readonly value: string | null;
  readonly isHit: boolean;
}

/** Reads keys through the cache of a client library. */
export type Reader = (keys: readonly string[]) => Promise<readonly Read[]>;
/** Connects a reader to a Redis port until the test ends. */
export type OpenReader = (t: Test, port: number) => Promise<Reader>;

export const openNodeRedis: OpenReader = async (t, port) => {
  const cache = new BasicClientSideCache();
  const client = createClient({ url: `redis://127.0.0.1:${port}`, RESP: 3, clientSideCache: cache });
  await client.on('error', () => undefined).connect();
  t.teardown(() => client.destroy());
  const read = async (key: string): Promise<Read> => {
    // The client counts a hit before `get` returns.
    const { hitCount } = cache.stats();
    const reply = client.get(key).catch(() => null);
    const isHit = cache.stats().hitCount > hitCount;
    return { value: await reply, isHit };
  };
  return (keys) => Promise.all(keys.map(read));
};

/** Runs the program of test/fixtures/rueidis-reader.go. */
export const openRueidis: OpenReader = async (t, port) => {
  const child = spawn('rueidis-reader', [`127.0.0.1:${port}`], { stdio: ['pipe', 'pipe', 'inherit'] });
  t.teardown(() => void child.kill('SIGKILL'));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (keys) => {
    child.stdin.write(`${keys.join(' ')}\n`);
    const line = await lines.next();
    if (line.done === true) throw new Error('rueidis-reader has ended');
    return JSON.parse(line.value) as Read[];
  };
};
