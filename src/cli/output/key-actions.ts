/** The output of `archive changes`, `undo` and `restore --rewind`, which has a line for each key, and so is streamed. */
import { Buffer, isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { partsOf, type Author, type AuthorParts } from '../../base/author.js';
import { utcText } from '../../base/time-text.js';
import type { KeyString } from '../../kv/types.js';
import type { Reason } from '../../transfer/revert/undo-ledger.js';
import type { KeyAction } from '../../transfer/revert/undo.js';
import { JsonListPrinter } from './json.js';
import type { ProgressLine } from './progress-line.js';
import { differenceJson, differenceText } from './undo-values.js';
import { visible } from './visible.js';

const REASONS: Readonly<Record<Reason, string>> = {
  written: 'written since',
  counter: 'a counter, changed since',
  half_move: 'the other half of its MOVE is not selected',
  outside_prefix: 'its transaction has also written keys outside --prefix',
  lock: 'a lock',
  no_leader: 'its keyspace has no leader, and so no conditional write',
  transaction: 'another part of its transactions is kept',
  apart: 'the keys of its transactions are in several partitions now',
  too_large: 'the keys of its transactions are too many for one write',
};

const ASCII = /^[ -~]*$/;

export function keyText(key: KeyString): string {
  return ASCII.test(key) ? key : visible(Buffer.from(key, 'latin1').toString());
}

export function keyJson(key: KeyString): { readonly key: string } | { readonly key_base64: string } {
  const bytes = Buffer.from(key, 'latin1');
  return isUtf8(bytes) ? { key: bytes.toString() } : { key_base64: bytes.toString('base64') };
}

/** The user, and the client's name or address, each as --by takes it. */
export function authorText(author: Author | null): string {
  return authorPartsText(partsOf(author));
}

export function authorPartsText({ address, client, user }: AuthorParts): string {
  return visible([user, client ?? address].filter((part) => part !== null).join(' ')) || 'unknown';
}

/** Resolves when stdout takes more; undefined if it does already. */
export function drained(): Promise<void> | undefined {
  return process.stdout.writableNeedDrain ? once(process.stdout, 'drain').then(() => undefined) : undefined;
}

export class KeyActionPrinter {
  readonly #json: JsonListPrinter | null;
  readonly #progress: ProgressLine;
  readonly #warnings: string[] = [];

  constructor(wantsJson: boolean, progress: ProgressLine) {
    this.#json = wantsJson ? new JsonListPrinter('keys') : null;
    this.#progress = progress;
  }

  readonly warn = (warning: string): void => {
    this.#warnings.push(warning);
    this.#progress.line(`warning: ${visible(warning)}`);
  };

  readonly onKey = (done: KeyAction): Promise<void> | undefined => {
    const { action, difference, key, keyspace } = done;
    const { author = null, reason, timeMs } = done.action === 'keep' ? done : { reason: undefined, timeMs: undefined };
    const time = timeMs === undefined ? undefined : utcText(timeMs);
    this.#progress.end();
    this.#json?.add([
      {
        action,
        keyspace,
        ...keyJson(key),
        ...(difference && differenceJson(difference)),
        reason,
        time,
        ...(author !== null && { author: partsOf(author) }),
      },
    ]);
    if (this.#json === null) {
      const write = `${time === undefined ? '' : `, at ${time}`}${author === null ? '' : ` by ${authorText(author)}`}`;
      process.stdout.write(
        `${action.padEnd(7)}  ${keyspace}  ${keyText(key)}${difference === undefined ? '' : `  ${differenceText(difference)}`}${reason === undefined ? '' : `  (${REASONS[reason]}${write})`}\n`,
      );
    }
    return drained();
  };

  end(members: Readonly<Record<string, unknown>>, text: string): void {
    this.#progress.end();
    if (this.#json === null) process.stdout.write(`${text}\n`);
    else this.#json.end({ ...members, warnings: this.#warnings });
  }
}
