/**
 * Gives back the merge batches that only a retired data directory had (returned-writes.ts).
 *
 * An increment must not be repeated, neither after a restart nor when a copy of the directory returns too. So one run of one
 * replica first claims the batches' origins in the system group, and whatever is then in doubt is reported, not written.
 */
import { Buffer } from 'node:buffer';
import type { OriginId } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { compensatingCommands, lateKeysOf, type LateKey } from '../../../commands/merging/late-effects.js';
import { isError } from '../../../commands/replies.js';
import { encodeBatch } from '../../../engines/leaderless/batch-codec.js';
import type { OriginBatch, Vector } from '../../../engines/leaderless/types.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import { isMergeBatch } from '../../../kv/merged/effects.js';
import type { CallRequest, CommandResult, Operation } from '../../../kv/types.js';
import { asReadError } from '../../damage-errors.js';
import type { LeaderlessMember } from '../../groups/leaderless/member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { submitTo } from '../metadata/record-store.js';
import { textOf } from '../metadata/records.js';

/** The bounds of one command. */
const WINDOW = { calls: 512, bytes: 256 * 1024 } as const;
const CEILINGS = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling } as const;
/** The refusals that have had no effect, and may pass. */
const PASSING: ReadonlySet<string> = new Set(['busy', 'checkpoint_corrupt', 'disk_full', 'not_member', 'starting']);

/** Lets the last batch of each origin state the whole `vector`: a batch lists only its new dependencies. */
export function restated(batches: readonly OriginBatch[], vector: Vector): readonly OriginBatch[] {
  return batches.map((batch, at) => {
    if (!isMergeBatch(batch.payload) || batches[at + 1]?.origin === batch.origin) return batch;
    return encodeBatch(
      { ...batch, dependencies: dotsOf(vector).filter(({ origin, seq }) => origin !== batch.origin && seq > 0) },
      batch.payload,
    );
  });
}

export class ReturnedMerges {
  written = 0;
  /** Why some of the writes may be missing; null if none is. */
  shortfall: string | null = null;
  readonly #origins: readonly OriginId[];
  readonly #keys: LateKey[];
  /** The calls that are left of the keys taken so far. */
  #calls: CallRequest[] = [];
  /** The keys of the current plan, each with its number of calls. */
  #planned: (readonly [LateKey, number])[] = [];
  #isWaiting = false;

  constructor(batches: readonly OriginBatch[]) {
    this.#origins = [...new Set(batches.map(({ origin }) => origin))];
    this.#keys = lateKeysOf(batches).reverse();
  }

  get isDone(): boolean {
    return !this.#isWaiting && this.#keys.length + this.#calls.length === 0;
  }

  /** Takes the next step. `run` differs between any two runs of a replica. */
  advance(member: LeaderlessMember, system: RaftMember, run: string): void {
    if (this.#isWaiting) return;
    const claims = this.#origins.map((origin) => `returned/${member.group}/${origin}`);
    const owners = claims.flatMap((key) => system.reader.get(key) ?? []).map(textOf);
    if (owners.length === 0) void this.#claim(system, claims, run);
    else if (owners.every((owner) => owner === run) && member.merges) this.#write(member);
    else {
      this.shortfall = member.merges
        ? 'an earlier run has begun to write them, whose increments must not be repeated'
        : 'the keyspace does not merge here';
      this.#keys.length = this.#calls.length = 0;
    }
  }

  /** The next step reads the outcome from the system group. */
  async #claim(system: RaftMember, claims: readonly string[], run: string): Promise<void> {
    const operations = claims.map((key): Operation => ({
      op: 'put',
      key,
      value: Buffer.from(run),
      condition: { kind: 'absent' },
    }));
    this.#isWaiting = true;
    await submitTo(system, { operations }).catch(() => undefined);
    this.#isWaiting = false;
  }

  #plan({ kv, reader }: LeaderlessMember): void {
    this.#planned = [];
    try {
      for (const late of this.#keys.slice(-WINDOW.calls).reverse()) {
        if (this.#calls.length >= WINDOW.calls) return;
        const calls = compensatingCommands(kv.merged, reader, late);
        this.#calls = this.#calls.concat(calls);
        this.#planned.push([late, calls.length]);
        this.#keys.pop();
      }
    } catch (error) {
      asReadError(error); // The key is taken again once it can be read.
    }
  }

  /** Takes back the keys of which no call has run. A refusal may last, and their calls would overwrite what clients write meanwhile. */
  #unplan(): void {
    for (const [late, calls] of this.#planned.splice(0).reverse()) {
      if (calls > this.#calls.length) return;
      this.#calls.length -= calls;
      this.#keys.push(late);
    }
  }

  #write(member: LeaderlessMember): void {
    if (this.#calls.length === 0) this.#plan(member);
    const list: CallRequest[] = [];
    let bytes = 0;
    for (const call of this.#calls) {
      for (const { length } of call.args) bytes += length;
      if (list.length === WINDOW.calls || (list.length > 0 && bytes > WINDOW.bytes)) break;
      list.push(call);
    }
    if (list.length === 0) return;
    const end = (done: number, problem?: string): void => {
      this.#isWaiting = false;
      this.#calls.splice(0, done);
      if (problem !== undefined) this.shortfall ??= `writing them again has failed (${problem})`;
    };
    const onResult = (_token: number, { replies = [] }: CommandResult): void => {
      this.written += replies.filter((reply) => !isError(reply)).length;
      end(list.length, replies.find((reply) => isError(reply))?.error);
    };
    const onError = (_token: number, { code, message }: KvorumError): void => {
      if (!PASSING.has(code)) return end(list.length, message);
      this.#unplan();
      end(0);
    };
    this.#isWaiting = true;
    member.writes.submit(
      { operations: [], calls: { list, ...CEILINGS } },
      { needsMember: true, onPut: () => undefined, onResult, onError },
      0,
    );
  }
}
