/** The record of `restore --rewind` in the system group, and this replica's part in it (transfer/revert/DESIGN.md). */
import { Buffer } from 'node:buffer';
import { parseGroupId, type GroupId, type Revision } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { rewindCommand } from '../../../commands/revert-calls.js';
import { REWOUND_SESSIONS_LEVEL } from '../../../kv/feature-level.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../groups/any-member.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { ReadWaiter } from '../../router.js';
import type { Rewind } from '../../system-control.js';
import { submitTo, type RecordStore } from './record-store.js';
import { parse } from './records.js';

const KEY = 'rewind';
/** The interval at which `settle` looks whether the earlier writes have ended, and its longest wait. */
const DRAIN_MS = { poll: 2, max: 2000 } as const;

export function readRewind(reader: KvReader): { readonly last: Rewind | null; readonly revision?: Revision } {
  const item = reader.get(KEY);
  return item === undefined ? { last: null } : { last: parse(item) as Rewind, revision: item.modRevision };
}

/** Builds the compare-and-swap of the record. */
export function rewindPut(rewind: Rewind, revision: Revision | undefined): Operation {
  const condition = revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  return { op: 'put', key: KEY, value: Buffer.from(JSON.stringify(rewind)), condition };
}

export interface RewindsOptions {
  readonly system: RaftMember;
  readonly store: Pick<RecordStore, 'persist'>;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  whenFollowed(then: () => void): void;
}

/**
 * Closes and reopens groups as the record says. A leader does that through its group's log, so that no lagging replica
 * can pass it. A leaderless group has no such log: each member follows the record itself.
 */
export class Rewinds {
  /** The last rewind that this replica has applied, running or ended. */
  record: Rewind | null = null;
  readonly #options: RewindsOptions;
  /** The leaders whose command is under way. */
  readonly #proposing = new WeakSet<OrderedGroupMember>();

  constructor(options: RewindsOptions) {
    this.#options = options;
  }

  follow(): void {
    this.record = readRewind(this.#options.system.reader).last;
  }

  /** The id of the rewind that closes the keyspace; 0 if none does. */
  closing(keyspace: string): number {
    const { record } = this;
    return record?.endedMs === null && record.keyspaces.includes(keyspace) ? record.id : 0;
  }

  /** Lets the local leaders log what their groups lack. A leader that has an outdated record changes nothing, since ids only rise. */
  check(): void {
    const { id = 0, prefix = '' } = this.record ?? {};
    if (id === 0) return;
    for (const member of this.#options.members.values()) {
      if (isLeaderless(member) || !member.isLeader || member.closed || this.#proposing.has(member)) continue;
      const { isRewinding = false, level = 0, rewindId = 0 } = member.reader;
      const isClosed = this.closing(parseGroupId(member.group).keyspace) !== 0;
      if (isClosed ? rewindId >= id : !isRewinding || rewindId > id) continue;
      this.#proposing.add(member);
      const end = (): void => void this.#proposing.delete(member); // The next check repeats a command that has failed.
      submitTo(member, rewindCommand({ id, isClosed }, level >= REWOUND_SESSIONS_LEVEL ? prefix : '')).then(end, end);
    }
  }

  /**
   * Resolves when this replica follows the latest record. Each closed leaderless member then stays closed across a restart, has no write
   * under way, and holds every write that the other members have acknowledged.
   */
  async settle(): Promise<void> {
    const { members, store, system } = this.#options;
    await barrier((waiter) => system.reads.read(waiter, 0, false));
    await new Promise<void>((resolve) => this.#options.whenFollowed(resolve));
    const closed = [...members.values()].filter(isLeaderless).filter(({ rewindId }) => rewindId !== 0);
    if (closed.length > 0) await Promise.all([store.persist(), ...closed.map((member) => this.#drain(member))]);
  }

  async #drain(member: LeaderlessMember): Promise<void> {
    const { clock, scheduler } = this.#options;
    for (const untilMs = clock.monotonicMs() + DRAIN_MS.max; member.writes.pendingWrites > 0;) {
      if (clock.monotonicMs() > untilMs) throw new KvorumError('busy', 'earlier writes have not ended');
      await new Promise<void>((resolve) => scheduler.after(DRAIN_MS.poll, resolve));
    }
    await barrier((waiter) => member.bounded.read(waiter, 0, 0));
  }
}

function barrier(read: (waiter: ReadWaiter) => void): Promise<void> {
  return new Promise((resolve, reject) =>
    read({ passesRewind: true, onReadable: () => resolve(), onError: (_token, error) => reject(error) }),
  );
}
