import { Violation } from '../../world/types.js';

/**
 * Checks the program order of one connection on keys that only it writes. Commands are numbered as sent, and a value
 * is the numbers of the commands that wrote it, joined by `+`. Record the commands in their order.
 */
export class PipelineCheck {
  /** The value of each written key: null if it is deleted, and undefined after a write with an unknown outcome. */
  readonly #values = new Map<string, string | null | undefined>();

  set(key: string, value: string | null | undefined): void {
    this.#values.set(key, value);
  }

  append(key: string, suffix: string): void {
    const value = this.#valueOf(key);
    if (value !== undefined) this.set(key, `${value ?? ''}${suffix}`);
  }

  /** Throws Violation unless the command `number` has read what the commands before it wrote. */
  read(number: number, key: string, found: string | null): void {
    const value = this.#valueOf(key);
    const writes = (found ?? '').split('+').filter(Boolean).map(Number);
    const isInOrder = writes.every((write, at) => write < (writes[at + 1] ?? number));
    if (value === undefined ? isInOrder : found === value) return;
    const expected = value === undefined ? 'earlier writes in their order' : value;
    throw new Violation('pipeline-order', `command ${number} finds ${found} in ${key}, instead of ${expected}`);
  }

  /** Throws Violation unless the listing `number` shows the key exactly if the commands before it left one. */
  listed(number: number, key: string, isListed: boolean): void {
    const value = this.#valueOf(key);
    if (value === undefined || isListed === (value !== null)) return;
    throw new Violation(
      'pipeline-order',
      `command ${number} ${isListed ? 'lists the deleted' : 'misses the'} key ${key}`,
    );
  }

  #valueOf(key: string): string | null | undefined {
    return this.#values.has(key) ? this.#values.get(key) : null;
  }
}
