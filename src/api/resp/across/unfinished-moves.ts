/** Settles the records that interrupted MOVE commands have left in this replica's groups (move.ts). */
import { Buffer } from 'node:buffer';
import type { Logger } from '../../../base/logger.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { KeyString, ScanOptions } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { groupsOf } from '../../../replica/routing/keyspace-admin.js';
import { localConsistency } from '../../../replica/routing/supply.js';
import { readOf } from '../keyspace-promises.js';
import { RECORD_PREFIX } from './move-record.js';
import { settle } from './move.js';

/** A record that two consecutive sweeps find counts as abandoned. Settling one that is not costs its move an attempt. */
const SWEEP_MS = 5000;
const RECORDS: ScanOptions = {
  start: RECORD_PREFIX,
  end: afterPrefix(RECORD_PREFIX),
  limit: 1000,
  maxBytes: 4 * 1024 * 1024,
};

export class UnfinishedMoves {
  readonly close: () => void;
  readonly #router: Router;
  readonly #logger: Pick<Logger, 'warn'>;
  /** The revision at which each group was found to have no record. */
  readonly #cleanAt = new WeakMap<Keyspace, number>();
  #seen: ReadonlySet<KeyString> = new Set();
  readonly #reported = new Set<KeyString>();
  #isSweeping = false;

  constructor(router: Router, scheduler: Pick<Scheduler, 'every'>, logger: Pick<Logger, 'warn'>) {
    this.#router = router;
    this.#logger = logger;
    this.close = scheduler.every(SWEEP_MS, () => void this.sweep());
  }

  /** Never rejects: whatever fails is tried again by the next sweep, or by another replica. */
  async sweep(): Promise<void> {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    const seen = new Set<KeyString>();
    for (const keyspace of this.#router.keyspaces.filter(({ can }) => can.order)) {
      for (const group of groupsOf(keyspace).filter(({ isRemote }) => isRemote !== true)) {
        for (const [record, value] of await this.#recordsIn(group).catch(() => [])) {
          seen.add(record);
          const warning = this.#seen.has(record)
            ? await settle(this.#router, keyspace, record, value).catch(() => null)
            : null;
          if (warning === null || this.#reported.has(record)) continue;
          this.#reported.add(record);
          this.#logger.warn('moved_key_waits', { detail: warning });
        }
      }
    }
    for (const record of this.#reported) if (!seen.has(record)) this.#reported.delete(record);
    this.#seen = seen;
    this.#isSweeping = false;
  }

  #recordsIn(group: Keyspace): Promise<readonly (readonly [KeyString, string])[]> {
    return readOf(group, localConsistency(group), { range: RECORDS }, (reader) => {
      if (this.#cleanAt.get(group) === reader.revision) return [];
      const { items } = reader.scan(RECORDS);
      if (items.length === 0) this.#cleanAt.set(group, reader.revision);
      return items.map(
        ([key, { end, source, start }]) => [key, Buffer.from(source.subarray(start, end)).toString()] as const,
      );
    });
  }
}
