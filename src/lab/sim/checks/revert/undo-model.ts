import { Violation } from '../../world/types.js';
import type { Values } from './values.js';

/** A key's text; undefined if it is absent. */
type Text = string | undefined;

interface Selected {
  readonly former: Text;
  /** True if another author has written the key since its first selected write. */
  isWritten: boolean;
  /** The keys that selected transactions tie to this one, itself included. */
  group: ReadonlySet<string>;
}

/** The numbers of keys or elements that were undone and kept. */
export interface UndoCounts {
  readonly undone: number;
  readonly kept: number;
}

/** What an undo must do to some keys of one hash tag, or to elements, which count as keys here, as docs/undo.md states it. It knows only the clients' writes, in their order. */
export class UndoModel {
  readonly #present = new Map<string, Text>();
  readonly #selected = new Map<string, Selected>();
  /** The writes of another author that race with the undo, one for each key. */
  readonly #racing = new Map<string, Text>();

  get keys(): Iterable<string> {
    return this.#present.keys();
  }

  /** True if a write that has preceded the undo is in its way. */
  get hasConflicts(): boolean {
    return [...this.#selected].some(([key, { isWritten }]) => isWritten && this.#differing(new Set([key])).length > 0);
  }

  has(key: string): boolean {
    return this.#present.get(key) !== undefined;
  }

  /** Records an atomic write that has taken effect before the undo begins. */
  wrote(texts: ReadonlyMap<string, Text>, isSelected: boolean): void {
    const keys = [...texts.keys()].filter((key) => texts.get(key) !== this.#present.get(key));
    const group = new Set(keys.flatMap((key) => [...(this.#selected.get(key)?.group ?? [key])]));
    for (const key of keys) {
      const known = this.#selected.get(key);
      if (isSelected) this.#selected.set(key, known ?? { former: this.#present.get(key), isWritten: false, group });
      else if (known?.isWritten === false && known.former === texts.get(key)) this.#settle(key);
      else if (known !== undefined) known.isWritten = true;
      this.#present.set(key, texts.get(key));
    }
    for (const [key, selected] of this.#selected) if (isSelected && group.has(key)) selected.group = group;
  }

  /** A key that has its former value again needs no undo, whatever is written later. */
  #settle(key: string): void {
    this.#selected.delete(key);
    for (const selected of this.#selected.values())
      selected.group = new Set([...selected.group].filter((each) => each !== key));
  }

  races(key: string, text: Text): void {
    this.#racing.set(key, text);
  }

  /** The keys of a group that the undo would have to change, and that no racing write replaces. */
  #differing(group: ReadonlySet<string>): readonly string[] {
    return [...group].filter(
      (key) => this.#selected.get(key)?.former !== this.#present.get(key) && !this.#racing.has(key),
    );
  }

  /** Throws Violation unless the keys may be in this state while the undo runs, or after it was killed. */
  checkMeanwhile(values: Values): void {
    for (const [key, present] of this.#present) {
      const [text, selected] = [values.get(key), this.#selected.get(key)];
      if (text === present || this.#racing.has(key)) continue;
      const holds = `${key} holds ${text ?? 'nothing'}`;
      if (selected?.isWritten !== false)
        throw new Violation('undo-keeps-others', `${holds}, and another author has left ${present ?? 'nothing'}`);
      if (text !== selected.former)
        throw new Violation('undo-restores', `${holds} instead of its former ${selected.former ?? 'absence'}`);
      const left = this.#differing(selected.group).find((other) => values.get(other) === this.#present.get(other));
      if (left !== undefined) throw new Violation('undo-together', `${key} is undone without ${left}`);
    }
  }

  /**
   * Throws Violation unless the keys are right after the undo and all racing writes. `kept` has the reason for each key that
   * the command has listed.
   */
  checkAfter(values: Values, kept: ReadonlyMap<string, string>): UndoCounts {
    this.checkMeanwhile(values);
    for (const [key, text] of this.#racing) {
      if (values.get(key) === text) continue;
      throw new Violation(
        'undo-keeps-others',
        `${key} holds ${values.get(key)}, and another author has written ${text}`,
      );
    }
    const counts = { undone: 0, kept: 0 };
    for (const [key, { former, group }] of this.#selected) {
      const differing = this.#differing(group);
      if (!differing.includes(key)) continue;
      counts[values.get(key) === former ? 'undone' : 'kept']++;
      if (values.get(key) === former) continue;
      const isInTheWay = (other: string): boolean =>
        this.#racing.has(other) || (differing.includes(other) && this.#selected.get(other)?.isWritten === true);
      const reason = kept.get(key);
      if (reason === undefined || ![...group].some(isInTheWay))
        throw new Violation('undo-restores', `${key} keeps ${values.get(key)}, listed as ${reason ?? 'nothing'}`);
    }
    return counts;
  }
}
