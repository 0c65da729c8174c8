import { Buffer } from 'node:buffer';
import { KvorumError } from '../../base/errors/error.js';
import { visible } from '../../base/visible.js';
import type { KeyString } from '../../kv/types.js';
import type { PartHead } from '../backup/format/documents.js';
import { shownKey, type SizeCode } from './key-limits.js';

/** The names in a line of the report: enough to tell which keys are meant. */
const EXAMPLES_MAX = 3;

/** A line of the report about keys: their count, `subject`, some of their names, and `because`. */
export interface Reason {
  readonly subject: string;
  readonly because?: string;
  /** The section and the field under which `-o json` counts the keys. */
  readonly json?: readonly ['others' | 'changed', string] | readonly ['over_limits', SizeCode];
}

/** The count of some keys, and the first of their names. */
export class KeySample {
  count = 0;
  readonly keys: KeyString[] = [];
  readonly #keysMax: number;

  constructor(keysMax = EXAMPLES_MAX) {
    this.#keysMax = keysMax;
  }

  add(key: KeyString): void {
    this.count++;
    if (this.keys.length < this.#keysMax) this.keys.push(key);
  }

  get names(): string[] {
    return this.keys.map((key) => Buffer.from(key, 'latin1').toString());
  }

  textOf({ because = '', subject }: Reason): string {
    const more = this.count > this.keys.length ? ', …' : '';
    return `${this.count} ${subject} (${this.keys.map(shownKey).join(', ')}${more})${because}`;
  }
}

type Samples = Map<string, { readonly reason: Reason; readonly sample: KeySample }>;

/** The omissions and warnings of an import, an export or a backup. */
export class Findings {
  /** The keys that had expired, and so were not sent. */
  expired = 0;
  readonly #leftOutKeys: Samples = new Map();
  readonly #doubtfulKeys: Samples = new Map();
  /** The omissions other than keys. */
  readonly #omissions = new Set<string>();
  /** The command line that each warning advises, if any. */
  readonly #warnings = new Map<string, string | undefined>();
  readonly #taken = new Set<string>();
  #isMuted = false;

  /** Counts no keys until the result is disposed, for a pass over the source that another one repeats. */
  muted(): Disposable {
    const { expired } = this;
    this.#isMuted = true;
    return { [Symbol.dispose]: () => void ([this.#isMuted, this.expired] = [false, expired]) };
  }

  leaveOut(key: KeyString, reason: Reason): void {
    if (!this.#isMuted) note(this.#leftOutKeys, key, reason);
  }

  warnOf(key: KeyString, reason: Reason): void {
    if (!this.#isMuted) note(this.#doubtfulKeys, key, reason);
  }

  omit(text: string): void {
    this.#omissions.add(text);
  }

  /** Lists the writes that a copy of a leaderless partition may lack. */
  omitUnheard({ keyspace, unheard }: Pick<PartHead, 'keyspace' | 'unheard'>): void {
    if (unheard !== undefined)
      this.omit(`any writes to keyspace ${keyspace} that only ${unheard.join(', ')} had, which did not answer`);
  }

  warn(text: string, command?: string): void {
    this.#warnings.set(text, command);
    this.#taken.delete(text);
  }

  add({ kind, text }: { readonly kind: 'omission' | 'warning'; readonly text: string }): void {
    if (kind === 'omission') this.omit(text);
    else if (!this.#warnings.has(text)) this.warn(text);
  }

  get #leftOut(): string[] {
    return [...linesOf(this.#leftOutKeys), ...this.#omissions];
  }

  get #doubts(): string[] {
    return [...this.#warnings.keys(), ...linesOf(this.#doubtfulKeys)];
  }

  /** Returns the report's lines for the warnings since the last call. */
  takeWarnings(): string[] {
    const fresh = this.#doubts.filter((line) => !this.#taken.has(line));
    for (const line of fresh) this.#taken.add(line);
    return fresh.flatMap((line) => [`warning: ${line}`, this.#warnings.get(line) ?? []].flat()).map(visible);
  }

  /** Returns the report's remaining lines: the warnings not yet taken, and all omissions. */
  takeReport(): string[] {
    return [...this.takeWarnings(), ...this.#leftOut.map((line) => `left out: ${visible(line)}`)];
  }

  /** The fields of `-o json`. */
  get document(): object {
    type Counted = { count: number; names: string[] };
    const sections = { others: new Map<string, Counted>(), over_limits: new Map(), changed: new Map() };
    for (const { reason, sample } of [...this.#leftOutKeys.values(), ...this.#doubtfulKeys.values()]) {
      if (reason.json === undefined) continue;
      const [section, name] = reason.json;
      const { count, names }: Counted = sections[section].get(name) ?? { count: 0, names: [] };
      sections[section].set(name, {
        count: count + sample.count,
        names: [...names, ...sample.names].slice(0, EXAMPLES_MAX),
      });
    }
    const counted = Object.entries(sections).map(([section, fields]) => [section, Object.fromEntries(fields)] as const);
    const warnings = this.#doubts.map((line) => `${line}${this.#warnings.get(line) ?? ''}`);
    return { ...Object.fromEntries(counted), left_out: this.#leftOut, warnings };
  }

  /** Throws if something was left out. `rest` says what became of everything else. */
  check(rest: string): void {
    const faults = [...this.#leftOutKeys.values()];
    const tooLarge = faults.flatMap(({ reason: { json }, sample }) =>
      json?.[0] === 'over_limits' ? [[json[1], sample] as const] : [],
    );
    const [code] = tooLarge[0] ?? [];
    if (code !== undefined) {
      const count = tooLarge.reduce((sum, [, sample]) => sum + sample.count, 0);
      throw new KvorumError(code, `${count} keys do not fit the limits of their keyspace; ${rest}`);
    }
    if (faults.length === 0 && this.#omissions.size === 0) return;
    throw new KvorumError('data_left_out', `Data is missing, as the lines with "left out:" say; ${rest}`);
  }
}

function note(samples: Samples, key: KeyString, reason: Reason): void {
  const name = `${reason.subject}${reason.because ?? ''}`;
  const entry = samples.get(name) ?? { reason, sample: new KeySample() };
  samples.set(name, entry);
  entry.sample.add(key);
}

function linesOf(samples: Samples): string[] {
  return [...samples.values()].map(({ reason, sample }) => sample.textOf(reason));
}
