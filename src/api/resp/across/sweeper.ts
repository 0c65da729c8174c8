/** Settles the interrupted moves (move.ts) and reclaims the abandoned loads of this replica's groups. */
import { Buffer } from 'node:buffer';
import { isMoveKeyOf05, MOVE_KEYS_OF_05 } from '../../../base/legacy-move-keys.js';
import type { Logger } from '../../../base/logger.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { valueOf } from '../../../commands/arguments.js';
import { isExpired } from '../../../kv/collections/field-expiry.js';
import { afterPrefix } from '../../../kv/prefix.js';
import { PRIVATE } from '../../../kv/private-records.js';
import type { KeyString, ScanOptions } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { groupsOf } from '../../../replica/routing/keyspace-admin.js';
import { localConsistency } from '../../../replica/routing/supply.js';
import { readOf, submitted } from '../keyspace-promises.js';
import { KeySide } from './legacy/key-side.js';
import { commandOf } from './move-side.js';
import { settle } from './move.js';
import { PrivateSide } from './private-side.js';

/** A record that two consecutive sweeps find counts as abandoned. Settling one that is not costs its move an attempt. */
const SWEEP_MS = 5000;
const RECORDS_MAX = 1000;
const KEYS_OF_05: ScanOptions = {
  start: MOVE_KEYS_OF_05.record,
  end: afterPrefix(MOVE_KEYS_OF_05.record),
  limit: RECORDS_MAX,
  maxBytes: 4 * 1024 * 1024,
};

export class Sweeper {
  readonly close: () => void;
  readonly #router: Router;
  readonly #logger: Pick<Logger, 'warn'>;
  /** The revision at which each group was found to have no record among its keys. */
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
          const warning = this.#seen.has(record) ? await this.#settle(keyspace, record, value).catch(() => null) : null;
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

  async #settle(keyspace: Keyspace, record: string, value: string): Promise<string | null> {
    if (!record.startsWith(PRIVATE.load) && !record.startsWith(PRIVATE.once))
      return await settle(this.#router, keyspace, record, value, isMoveKeyOf05(record) ? KeySide : PrivateSide);
    await submitted(keyspace, commandOf([['private.reclaim', record]]));
    return null;
  }

  /** The records of a group's moves, and those of its loads and marks that have expired. */
  #recordsIn(group: Keyspace): Promise<readonly (readonly [name: string, value: string])[]> {
    return readOf(group, localConsistency(group), { range: KEYS_OF_05 }, (reader) => {
      const keys = this.#cleanAt.get(group) === reader.revision ? [] : reader.scan(KEYS_OF_05).items;
      if (keys.length === 0) this.#cleanAt.set(group, reader.revision);
      const records = reader.unsettledRecords?.(RECORDS_MAX) ?? [];
      return [
        ...keys.filter(([key]) => isMoveKeyOf05(key)),
        ...records.filter(([name, item]) => name.startsWith(PRIVATE.move) || isExpired(item, reader.nowMs ?? 0)),
      ].map(([name, item]) => [name, Buffer.from(valueOf(item)).toString()] as const);
    });
  }
}
