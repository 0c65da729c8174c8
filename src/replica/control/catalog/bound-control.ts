import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { BoundOptions } from '../../../base/eviction.js';
import type { CommandResult, KvReader, Operation } from '../../../kv/types.js';
import type { Accounts } from '../../accounts/accounts.js';
import {
  completed,
  withChange,
  type Alteration,
  type AlteredOption,
  type Definition,
} from '../../accounts/alterations.js';
import type { Keyspace } from '../../router.js';
import type { SettingControl } from '../../system-control.js';
import { isDroppable, itemsUnder, parse } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';

/** The system group has one JSON document per altered keyspace. */
const PREFIX = 'bound/';
/** Maximum attempts at a compare-and-swap of an alteration. */
const ATTEMPTS_MAX = 16;

export interface BoundControlOptions {
  readonly replica: {
    readonly self: ReplicaId;
    readonly accounts: Accounts;
    readonly cluster: { readonly ids: readonly ReplicaId[] };
  };
  /** The system group as a keyspace. */
  readonly store: Pick<Keyspace, 'read'>;
  readonly group: Pick<SystemGroup, 'adopted' | 'isFollowed' | 'member' | 'records' | 'whenFollowed'>;
  readonly settings: Pick<SettingControl, 'stored'>;
  submit(operations: readonly Operation[]): Promise<CommandResult>;
}

/** Keeps the accounts equal to the cluster metadata, and stores the changes of bounds there. */
export class BoundControl {
  readonly #options: BoundControlOptions;
  #hasCaughtUp = false;

  constructor(options: BoundControlOptions) {
    this.#options = options;
    options.replica.accounts.confirmBounds = (then) => this.#confirm(then);
  }

  /** Runs when the metadata has changed. */
  follow(): void {
    const { group, replica, settings } = this.#options;
    const { adopted, member } = group;
    const records = new Map(
      group.records.map((record) => [
        record.config.name,
        { config: record.config, created: isDroppable(record) ? record.created : 0 },
      ]),
    );
    const alterations = readAlterations(member.reader);
    const peers = replica.cluster.ids.filter((id) => id !== replica.self);
    replica.accounts.follow({ settings: settings.stored, records, adopted, alterations, peers }, this.#hasCaughtUp);
  }

  /** See RoundHost.confirmBounds. It fails at once without a leader, so that no write waits for a timeout. */
  #confirm(then: (isConfirmed: boolean) => void): void {
    const { group, store } = this.#options;
    if (!group.member.caughtUp) return then(false);
    const onReadable = (): void => (group.isFollowed ? then(true) : group.whenFollowed(() => then(group.isFollowed)));
    store.read('linearizable', { onReadable, onError: () => then(false) }, 0);
  }

  /** Puts the bounds in force, and deletes the altered options that the topology has replaced, lest a later edit revive them. */
  onCaughtUp(): void {
    if (this.#hasCaughtUp) return;
    this.#hasCaughtUp = true;
    this.follow();
    const { group, replica } = this.#options;
    for (const [name, before] of readAlterations(group.member.reader)) {
      const definition = replica.accounts.definitionOf(name);
      if (definition === undefined || withChange(definition, before, {}, replica.self).length === before.options.length)
        continue;
      this.alter(name, {}).catch(() => undefined); // The next start tries again.
    }
  }

  /** Returns the change with the options that it implies. Throws bad_request. */
  check(name: string, change: BoundOptions): BoundOptions {
    this.follow();
    const { bound, options } = this.#options.replica.accounts.of(name);
    return completed(change, options, bound?.policy ?? 'noeviction');
  }

  async alter(name: string, change: BoundOptions): Promise<void> {
    const { group, replica } = this.#options;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const checked = this.check(name, change);
      const definition = replica.accounts.definitionOf(name);
      if (definition === undefined) throw new KvorumError('unknown_keyspace', `Keyspace ${name} was dropped meanwhile`);
      const before = readAlterations(group.member.reader).get(name);
      const put = alterationPut(definition, before, withChange(definition, before, checked, replica.self));
      const { operations } = await this.#options.submit([put]);
      if (operations[0]?.status !== 'unmet') return this.follow();
    }
    throw new KvorumError('busy', `Keyspace ${name} keeps being changed concurrently: try again`);
  }
}

function readAlterations(reader: KvReader): ReadonlyMap<string, Alteration> {
  const alterations = new Map<string, Alteration>();
  for (const [key, item] of itemsUnder(reader, PREFIX))
    alterations.set(key.slice(PREFIX.length), { ...(parse(item) as Alteration), revision: item.modRevision });
  return alterations;
}

/** Builds the operation that replaces an alteration, provided that its revision is unchanged. */
function alterationPut(
  { config, created }: Definition,
  before: Alteration | undefined,
  options: readonly AlteredOption[],
): Operation {
  return {
    op: 'put',
    key: PREFIX + config.name,
    value: Buffer.from(JSON.stringify({ created, options })),
    condition: before === undefined ? { kind: 'absent' } : { kind: 'revision', revision: before.revision },
  };
}

export function alterationRemoval(reader: KvReader, keyspace: string): readonly Operation[] {
  return reader.has(PREFIX + keyspace) ? [{ op: 'delete', key: PREFIX + keyspace }] : [];
}
