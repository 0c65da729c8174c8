import { keyBytesCeilingAt } from '../../kv/feature-level.js';
import type { Keyspace } from '../router.js';

/** The size limits of the topology, with keys no longer than every replica can store at the cluster's feature level. */
export function keyspaceLimits({ keyBytes, valueBytes }: Keyspace['limits'], level: () => number): Keyspace['limits'] {
  return {
    valueBytes,
    get keyBytes() {
      return Math.min(keyBytes, keyBytesCeilingAt(level()));
    },
    get keyBytesCeiling() {
      return keyBytesCeilingAt(level());
    },
  };
}
