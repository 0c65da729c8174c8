import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { connect } from '../../../src/client/client.js';

/**
 * The program `shop` of docs/rotation.md: it writes without pause, with the client's own retries alone, and keeps a line for each
 * write that was acknowledged or failed. Its folder holds `nodes`, and where the cluster asks for them `secret` and certificates.
 */
const WRITERS = 4;
const PAUSE_MS = 5;
/** What takes milliseconds may take seconds on a machine with too much to do. */
const TIMEOUT_MS = 60_000;

const read = (name: string): string | undefined => (existsSync(name) ? readFileSync(name, 'utf8').trim() : undefined);
const [ca, cert, key, secret] = [read('ca.crt'), read('web1.crt'), read('web1.key'), read('secret')];
const client = connect({
  timeoutMs: TIMEOUT_MS,
  nodes: (read('nodes') ?? '').split(','),
  ...(ca !== undefined && cert !== undefined && key !== undefined && { tls: { ca, cert, key } }),
  ...(secret !== undefined && { user: 'shop', password: secret }),
});

const stopping = new AbortController();
process.once('SIGTERM', () => stopping.abort());

async function write(writer: number): Promise<void> {
  for (let count = 0; !stopping.signal.aborted; count++) {
    const name = `${process.pid}-${writer}-${count}`;
    const startedMs = performance.now();
    try {
      await client.put(name, name);
      appendFileSync('acknowledged', `${name} ${Math.round(performance.now() - startedMs)}\n`);
    } catch (error) {
      appendFileSync('failed', `${name} ${String(error)}\n`);
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
client.close();
