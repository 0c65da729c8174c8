import type { Revision } from '../../../src/base/brand.js';
import { Budget, UNLIMITED } from '../../../src/commands/budget.js';
import { isError } from '../../../src/commands/replies.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import { StagedTransaction } from '../../../src/commands/transaction.js';
import type { Reply } from '../../../src/commands/types.js';
import { KvState } from '../../../src/kv/state.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { DEFAULT_TUNING } from '../../../src/storage/runs/index.js';
import { markAt } from '../../contract/storage-fixture.js';
import { CountingDisk, openStore } from '../storage/runs/fixture.js';
import { bytes } from './support.js';

type Words = readonly (string | readonly string[])[];

/** A state without caches on a run store that has blocks of the real size, and never merges. */
export class StoredState {
  readonly disk = new CountingDisk();
  readonly store = openStore(this.disk, {
    jobs: 'none',
    compresses: true,
    tuning: { ...DEFAULT_TUNING, embeddedBytes: 0 },
  }).store;
  readonly state = new KvState(this.store, { revision: 0 as Revision, size: 0, timeMs: 1_800_000_000_000 });
  #checkpoints = 0;

  /** Runs and commits a call, a millisecond after the last one. */
  run(name: string, ...words: Words): Reply {
    const { state } = this;
    state.begin(state.timeMs + 1);
    const tx = new StagedTransaction(state, {
      level: SUPPORTED_LEVEL,
      valueBytes: 1 << 23,
      budget: new Budget(UNLIMITED),
    });
    const reply = runCall(tx, callNamed(name), words.flat().map(bytes));
    if (isError(reply)) throw new Error(`${name}: ${reply.error}`);
    if (tx.hasChanges) state.commit(tx);
    state.end();
    return reply;
  }

  async checkpoint(): Promise<void> {
    const frozen = this.state.freeze();
    await this.store.write(markAt(++this.#checkpoints), frozen.changes(), frozen.dropped);
    this.state.thaw();
  }
}

export function names(prefix: string, length: number, from = 0): string[] {
  return Array.from({ length }, (_, at) => prefix + String(from + at).padStart(5, '0'));
}

/** Text that does not compress. */
export function noise(length: number, seed = 1): string {
  let value = seed;
  return Array.from({ length }, () => String.fromCharCode(33 + ((value = (value * 48_271) % 0x7fff_ffff) % 90))).join(
    '',
  );
}
