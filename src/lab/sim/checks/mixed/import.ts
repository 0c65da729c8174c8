import { Violation } from '../../world/types.js';

interface Value {
  readonly text: string;
  /** True if the key has an expiry, which is always in the past. */
  readonly isOverdue: boolean;
}

/** The model of an import's source. Each write appends a unique text, so a lost, repeated or reordered one shows. */
export class ImportCheck {
  readonly #keys = new Map<string, Value>();
  /** The source's keys at each boundary between transactions, by offset. */
  readonly #states = new Map<number, ReadonlyMap<string, Value>>([[0, new Map()]]);

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  apply([name, key = '', ...rest]: readonly string[]): void {
    const keys = this.#keys;
    const [before = { text: '', isOverdue: false }, argument = ''] = [keys.get(key), rest[0]];
    if (name === 'append' || name === 'rpush') keys.set(key, { ...before, text: before.text + argument });
    if (name === 'pexpireat' || name === 'persist') keys.set(key, { ...before, isOverdue: name === 'pexpireat' });
    if (name === 'copy' || name === 'rename') keys.set(argument, before);
    if (name === 'rename') keys.delete(key);
    if (name === 'del') for (const each of [key, ...rest]) keys.delete(each);
    if (name === 'flushdb') keys.clear();
  }

  endTransaction(offset: number): void {
    this.#states.set(offset, new Map(this.#keys));
  }

  /** Throws Violation unless a key, empty if absent, is as in the source at `offset`. It expires once the import `hasEnded`. */
  compare(offset: number, key: string, text: string, hasEnded: boolean): void {
    const state = this.#states.get(offset);
    if (state === undefined) throw new Violation('import-once', `the import stands at ${offset}, within a transaction`);
    const { isOverdue = false, text: own = '' } = state.get(key) ?? {};
    const expected = hasEnded && isOverdue ? '' : own;
    if (text === expected) return;
    const [is, was] = [text, expected].map((each) => each.replaceAll('.', ''));
    throw new Violation(
      'import-once',
      `${key} is "${is}", and not "${was}", at offset ${offset}${hasEnded ? ' and the end' : ''}`,
    );
  }
}
