/** The options of every outgoing connection, for networks on which Node's defaults fail. */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { callbackify } from 'node:util';
import { clearTimeout, performance, setTimeout } from './timers.js';

/** Node gives up each address of a name but the last after this long. Its default, 250 ms, is below a distant round trip. */
export const ADDRESS_ATTEMPT_MS = 1000;
/** The wait for a look-up, after which the name's last addresses are dialled. */
const LOOKUP_WAIT_MS = 500;
/** A bound far above the names of one cluster. */
const NAMES_MAX = 1024;

type Addresses = LookupAddress[];

const running = new Map<string, Promise<Addresses>>();
/** A slow answer is reused for as long as it took: a process cannot exit while it waits for the next one. */
const known = new Map<string, { readonly addresses: Addresses; readonly reusedUntilMs: number }>();

/** Looks a name up, or joins the look-up that is running. The answer is kept, even if no connection waits for it any more. */
export function lookUp(name: string): Promise<Addresses> {
  let answer = running.get(name);
  if (answer !== undefined) return answer;
  const startMs = performance.now();
  answer = new Promise<Addresses>((resolve, reject) => {
    dns.lookup(name, { all: true, hints: dns.ADDRCONFIG }, (error, addresses) => {
      if (error === null || error.code === 'ENOTFOUND') known.delete(name);
      if (error !== null) return reject(error);
      if (known.size >= NAMES_MAX) known.clear();
      const tookMs = performance.now() - startMs;
      known.set(name, { addresses, reusedUntilMs: tookMs > LOOKUP_WAIT_MS ? startMs + 2 * tookMs : 0 });
      resolve(addresses);
    });
  }).finally(() => running.delete(name));
  running.set(name, answer);
  return answer;
}

/** The addresses of a name; its last ones if the name servers are slow or fail. */
function addressesOf(name: string): Promise<Addresses> {
  return new Promise((resolve, reject) => {
    const { addresses: last, reusedUntilMs = 0 } = known.get(name) ?? {};
    if (last !== undefined && performance.now() < reusedUntilMs) return resolve(last);
    const timer = last && setTimeout(() => resolve(last), LOOKUP_WAIT_MS);
    lookUp(name)
      .then(resolve, (error: Error) => (last !== undefined && known.has(name) ? resolve(last) : reject(error)))
      .finally(() => clearTimeout(timer))
      .catch(reject);
  });
}

const lookup: LookupFunction = callbackify((name: string, _options: unknown) => addressesOf(name));

/** With `autoSelectFamily`, Node asks `lookup` for all addresses. */
export const DIALLING = { autoSelectFamily: true, autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_MS, lookup } as const;

/** Explains a connection to `host` that has timed out while the name had no address yet; null in any other case. */
export function slowLookupOf(host: string): string | null {
  if (!running.has(host) || known.has(host)) return null;
  return `the look-up of the name ${host} has not ended: check the name servers`;
}
