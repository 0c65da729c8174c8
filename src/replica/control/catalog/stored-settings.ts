/** The values of CONFIG SET, replicated in the system group as one JSON document per key `setting/<name>`. */
import { Buffer } from 'node:buffer';
import type { Operation } from '../../../kv/types.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SettingChange, SettingControl, StoredSetting } from '../../system-control.js';
import { submitTo } from '../metadata/record-store.js';
import { itemsUnder, parse } from '../metadata/records.js';

const PREFIX = 'setting/';

export interface StoredSettingsOptions {
  /** This replica's member of the system group. */
  readonly member: Pick<RaftMember, 'reader' | 'writes'>;
  /** Resolves when every connected replica has applied what this one has. */
  readonly awaitPropagation: () => Promise<unknown>;
}

export class StoredSettings implements SettingControl {
  stored: ReadonlyMap<string, StoredSetting> = new Map();
  readonly #options: StoredSettingsOptions;
  readonly #listeners = new Set<() => void>();

  constructor(options: StoredSettingsOptions) {
    this.#options = options;
    this.follow();
  }

  /** Runs when the system group has applied something. */
  follow(): void {
    const stored = new Map<string, StoredSetting>();
    for (const [key, item] of itemsUnder(this.#options.member.reader, PREFIX)) {
      stored.set(key.slice(PREFIX.length), { ...(parse(item) as StoredSetting), revision: item.modRevision });
    }
    if ([...stored].every(([name, { revision }]) => this.stored.get(name)?.revision === revision)) return;
    this.stored = stored;
    for (const listener of this.#listeners) listener();
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async store(changes: readonly SettingChange[]): Promise<void> {
    await submitTo(this.#options.member, { operations: changes.map(putOf) });
    this.follow();
    await this.#options.awaitPropagation();
  }
}

function putOf({ name, ...setting }: SettingChange): Operation {
  const put = { op: 'put', key: PREFIX + name, value: Buffer.from(JSON.stringify(setting)) } as const;
  return { ...put, returnPrevious: true }; // `submitTo` takes no plain put.
}
