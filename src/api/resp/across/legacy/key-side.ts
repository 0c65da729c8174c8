/** One side of an unfinished MOVE from below feature level 5, whose record and value are ordinary keys. Frozen. */
import { MOVE_KEYS_OF_05 } from '../../../../base/legacy-move-keys.js';
import type { KeyMove, State } from '../../../../kv/move-record.js';
import type { Guard, KeyString, KvReader } from '../../../../kv/types.js';
import type { Keyspace, Router } from '../../../../replica/router.js';
import { absent, KeyMoveSide, type Call } from '../move-side.js';

function present(key: KeyString): Guard {
  return { key, condition: { kind: 'present' } };
}

export class KeySide extends KeyMoveSide {
  constructor(router: Router, keyspace: Keyspace, move: KeyMove) {
    super(router, keyspace, move, MOVE_KEYS_OF_05);
  }

  #guard(state: State | null): Guard {
    if (state === null) return absent(this.record);
    return { key: this.record, condition: { kind: 'value', value: this.encode(state) } };
  }

  swap(from: State | null, to: State | null, guards: readonly Guard[] = [], ...calls: Call[]): Promise<boolean> {
    const change: Call = to === null ? ['del', this.record] : ['set', this.record, this.encode(to)];
    return this.run([this.#guard(from), ...guards], [...calls, change]);
  }

  discard(state: State): Promise<boolean> {
    return this.swap(state, null, [], ['del', this.value]);
  }

  publish(state: State): Promise<boolean> {
    const { key } = this.move;
    return this.swap(state, null, [present(this.value), absent(key)], ['rename', this.value, key]);
  }

  refuse(): Promise<boolean> {
    return this.swap('open', 'refused', [present(this.value)], ['del', this.value]);
  }

  discardExpired(): Promise<boolean> {
    return this.swap('refused', null, [absent(this.value)]);
  }

  hasValue(reader: KvReader): boolean {
    return reader.get(this.value) !== undefined;
  }
}
