import { assertDefined } from '../../../base/assert.js';
import { isUnmet, PRIVATE_CHECK } from '../../../commands/private-calls.js';
import { isExpired } from '../../../kv/collections/field-expiry.js';
import type { KeyMove, State } from '../../../kv/move-record.js';
import { LAST_MOVE, MOVE_PAUSE, PRIVATE, privateItem } from '../../../kv/private-records.js';
import type { Command, CommandResult, Guard, KvReader } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { absent, KeyMoveSide, requestOf, type Call } from './move-side.js';

/** One side of a MOVE, whose record and value are private records of the key's group. */
export class PrivateSide extends KeyMoveSide {
  constructor(router: Router, keyspace: Keyspace, move: KeyMove) {
    super(router, keyspace, move, { record: PRIVATE.move, value: PRIVATE.value });
  }

  #check(state: State | null): Call {
    return [PRIVATE_CHECK, this.record, state === null ? '' : this.encode(state)];
  }

  /** The hash tag that routes a record of the whole group like the key. */
  get #tag(): string {
    return this.record.slice(this.record.indexOf('{'));
  }

  /** Source, step 1: opens the record, unless a backup has paused moves (move-pause.ts). */
  begin(): Promise<boolean> {
    return this.swap(null, 'open', [], ['private.reclaim', MOVE_PAUSE + this.#tag]);
  }

  swap(from: State | null, to: State | null, guards: readonly Guard[] = [], ...calls: Call[]): Promise<boolean> {
    const change: Call = to === null ? ['private.del', this.record] : ['private.set', this.record, this.encode(to)];
    return this.run(guards, [this.#check(from), ...calls, change]);
  }

  /** Destination, step 3: submits the write that completes the copy, if the record is open and the key absent. */
  async store(command: Command): Promise<CommandResult> {
    const calls = assertDefined(command.calls, 'only calls write a private value');
    const list = [requestOf(this.#check('open')), ...calls.list];
    const guards = [absent(this.move.key)];
    const result = await this.submit({ operations: [], calls: { ...calls, list }, guards });
    const [check, ...replies] = result.replies ?? [];
    return { ...result, replies, held: result.held !== false && !isUnmet(check) };
  }

  /** Source, step 4: hides the key as the value if `isUnchanged` holds, and turns the open record into `taken`. */
  take(isUnchanged: Guard): Promise<boolean> {
    const stamp: Call = ['private.set', LAST_MOVE + this.#tag, String(this.move.id)];
    return this.swap('open', 'taken', [isUnchanged], ['private.take', this.value, this.move.key], stamp);
  }

  discard(state: State): Promise<boolean> {
    return this.swap(state, null, [], ['private.del', this.value]);
  }

  publish(state: State): Promise<boolean> {
    return this.swap(state, null, [], ['private.give', this.value, this.move.key]);
  }

  refuse(): Promise<boolean> {
    return this.swap('open', 'refused', [], ['private.live', this.value], ['private.del', this.value]);
  }

  discardExpired(): Promise<boolean> {
    return this.swap('refused', null, [], ['private.reclaim', this.value]);
  }

  hasValue(reader: KvReader): boolean {
    const elements = reader.elementsOf?.(this.value);
    const item = elements === undefined ? null : privateItem(elements, this.value);
    return item !== null && !isExpired(item, reader.nowMs ?? 0);
  }
}
