/** Replays the WAL of a real leader, and describes all that a member reads from each entry. */
import { createHash } from 'node:crypto';
import { assertDefined } from '../../../src/base/assert.js';
import type { GroupId, Revision } from '../../../src/base/brand.js';
import type { KvStateMachine } from '../../../src/state-machine/index.js';
import { MapBase } from '../../unit/kv/support.js';
import type { Modules } from './modules.js';
import { applyEntry, Description, NO_CHECKPOINT } from './recording.js';

export interface EntryFacts {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  readonly lag: number;
  /** The state digest after the entry, and a hash of the results of its commands. */
  readonly digest: string;
  readonly results: string;
  /** The digest of the first page, by which replicas compare their copies. */
  readonly page: number | undefined;
  /** A hash of the changes and keyspace events that watches get. */
  readonly changes: string;
  readonly receipt: unknown;
}

interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly payload: Uint8Array;
}

/** The batches of a group in the WAL at `dir`. */
export function batchesOf({ fileSystem, replay }: Modules, dir: string, group: string): readonly LogEntry[] {
  const log = replay.replayLog(fileSystem.nodeFileSystem, dir, null).groups.get(group as GroupId);
  return assertDefined(log, `the WAL holds ${group}`).entries.filter(({ kind }) => kind === 'commands');
}

function receiptOf({ receipt }: Modules, payload: Uint8Array): unknown {
  const chunk = receipt.readChunk(payload);
  const whole = chunk && new receipt.ReceiptAssembler().add(chunk);
  if (whole === null) return null;
  const description = new Description();
  description.add(whole);
  return description.end();
}

function changesAfter(machine: KvStateMachine, before: number): string {
  const history = machine.keepHistory();
  const hash = createHash('sha256');
  for (let revision = (before + 1) as Revision; revision <= history.last; revision++) {
    for (const { item, key } of history.at(revision)) {
      hash.update(JSON.stringify([key, item?.type, item?.createRevision, item?.version, item?.expiresAtMs]));
      if (item !== null) hash.update(item.source.subarray(item.start, item.end));
    }
    const cause = history.causeOf(revision);
    const events = cause !== null && 'events' in cause ? cause.events : [];
    hash.update(events.map(([{ name, type }, key]) => `${type} ${name} ${key}`).join());
  }
  return hash.digest('hex').slice(0, 12);
}

export function factsOf(build: Modules, batches: readonly LogEntry[]): readonly EntryFacts[] {
  const machine = build.machine.KvStateMachine.open(NO_CHECKPOINT, null);
  const history = machine.keepHistory();
  history.keepsCauses = true;
  return batches.map(({ index, payload, term }) => {
    const before = history.last;
    const { digest, results } = applyEntry(machine, payload);
    return {
      index,
      term,
      timeMs: build.time.timeOf(payload),
      lag: build.time.lagOf(payload),
      digest,
      results,
      page: machine.digestPage('')?.digest,
      changes: changesAfter(machine, before),
      receipt: receiptOf(build, payload),
    };
  });
}

/** The digests of a member that restarts from a checkpoint after each entry. */
export function digestsFromCheckpoints(build: Modules, batches: readonly LogEntry[]): readonly string[] {
  const base = new MapBase();
  let machine = build.machine.KvStateMachine.open(base, null);
  return batches.map(({ payload }) => {
    machine.applyBatch(payload, null);
    const frozen = machine.freeze();
    base.flush(frozen);
    machine = build.machine.KvStateMachine.open(base, frozen.meta);
    return machine.digest();
  });
}
