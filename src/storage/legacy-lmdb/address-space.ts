import { readFileSync } from 'node:fs';
import { KvorumError } from '../../base/errors/error.js';

/** Address space left unmapped for the rest of the process. */
const SPARE_BYTES = 256 * 1024 ** 2;

/** Throws storage_failed unless the process has `bytes` of address space left, since lmdb-js aborts on a failed mmap. */
export function checkAddressSpace(path: string, bytes: number, leftBytes = addressesLeft()): void {
  if (bytes + SPARE_BYTES <= leftBytes) return;
  const [needed, left] = [bytes, leftBytes].map((size) => `${Math.floor(size / 1024 ** 2)} MiB`);
  throw new KvorumError(
    'storage_failed',
    `${path} needs ${needed} of address space to be mapped, and the process has ${left} left`,
    { cause: Object.assign(new Error('ENOMEM: the address space is used up'), { code: 'ENOMEM' }) },
  );
}

/** The process's `ulimit -v`, cached because it is fixed at exec and a start opens hundreds of files. */
let limitBytes: number | undefined;

/** Bytes of address space left to the process; Infinity if there is no limit or it cannot be read. */
function addressesLeft(): number {
  try {
    limitBytes ??= Number(
      /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity,
    );
    if (limitBytes === Number.POSITIVE_INFINITY) return limitBytes;
    const usedKib = /^VmSize:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1];
    return limitBytes - Number(usedKib ?? 0) * 1024;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
