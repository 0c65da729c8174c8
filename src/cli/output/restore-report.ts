/** Prints the plan of a restore, and the keys that `--missing` keeps although they differ. */
import { Buffer, isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { KvorumError } from '../../base/errors/error.js';
import type { KeyString } from '../../kv/types.js';
import type { KeyspacePlan, RestorePlan } from '../../transfer/backup/restore/restore-plan.js';
import type { DifferenceKind } from '../../transfer/shared/key-comparison.js';
import { JsonListPrinter } from './json.js';
import { visible } from './visible.js';

/** Each difference as JSON names it, and as text. */
const DIFFERENCES: Readonly<Record<DifferenceKind, readonly [string, string]>> = {
  missing: ['deleted', 'deleted since'],
  extra: ['value', 'another value'],
  type: ['type', 'another type'],
  value: ['value', 'another value'],
  counters: ['value', 'another value'],
  expiry: ['expiry', 'another expiry'],
  fields: ['value', 'another value'],
};

/** Streams the differing keys to stdout, since they may be more than memory holds. */
export class DifferingKeys {
  readonly #json: JsonListPrinter | null;
  #count = 0;

  constructor(isJson: boolean) {
    this.#json = isJson ? new JsonListPrinter('differing') : null;
  }

  async add(keyspace: string, name: KeyString, kind: DifferenceKind): Promise<void> {
    this.#count++;
    const [bytes, [difference, text]] = [Buffer.from(name, 'latin1'), DIFFERENCES[kind]];
    const key = isUtf8(bytes) ? { key: bytes.toString() } : { key: null, key_base64: bytes.toString('base64') };
    if (this.#json !== null) this.#json.add([{ keyspace, ...key, difference }]);
    else process.stdout.write(`differs in ${keyspace} (${text}): ${visible(key.key ?? `base64 ${key.key_base64}`)}\n`);
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }

  /** Prints the result after the list. Throws `kept_keys_differ` unless the list is empty. */
  end(members: Readonly<Record<string, unknown>>, text: string, isPlan: boolean): void {
    if (this.#json !== null) this.#json.end(members);
    else process.stdout.write(text);
    if (this.#count === 0) return;
    const detail = isPlan
      ? `${this.#count} keys would be kept although they differ`
      : `${this.#count} keys were kept although they differ. All others are restored`;
    throw new KvorumError('kept_keys_differ', detail);
  }
}

function keyspaceText({ created, kept, keys, keyspace, replaced }: KeyspacePlan): string {
  const parts = [
    created ? 'to create' : 'exists',
    `${keys} keys to write`,
    ...(replaced > 0 ? [`${replaced} of them over other content`] : []),
    ...(kept > 0 ? [`${kept} to keep`] : []),
  ];
  return `${keyspace}: ${parts.join(', ')}`;
}

export function planText({ keyspaces, libraries, tokens, users }: RestorePlan): string {
  const lines = [
    ...keyspaces.map(keyspaceText),
    ...(users.length + tokens > 0 ? [`${users.length} users and ${tokens} tokens to add`] : []),
    ...(libraries.length > 0 ? [`${libraries.length} function libraries to load`] : []),
    'dry run: nothing was written',
  ];
  return lines.map((line) => `${visible(line)}\n`).join('');
}
