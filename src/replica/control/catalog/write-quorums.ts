import { Buffer } from 'node:buffer';
import type { SemisyncKeyspaceConfig } from '../../../config/topology.js';
import type { Keyspace } from '../../router.js';
import { submitTo } from '../metadata/record-store.js';
import { parse, type PlacedRecord } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';

const PREFIX = 'quorum/';

export interface WriteQuorumsOptions {
  readonly group: Pick<SystemGroup, 'member' | 'records'>;
  keyspace(name: string): Keyspace | undefined;
}

/**
 * The current write quorums of `semisync` keyspaces. Only a partition's log has its quorum, so the leader of the first partition
 * of a placed keyspace copies it to the system group, for the replicas that hold no partition.
 */
export class WriteQuorums {
  readonly #options: WriteQuorumsOptions;
  #isWriting = false;

  constructor(options: WriteQuorumsOptions) {
    this.#options = options;
  }

  /** The highest write quorum of the keyspace's partitions, as far as this replica knows. */
  of({ name, writeQuorum }: SemisyncKeyspaceConfig): number {
    const keyspace = this.#options.keyspace(name);
    const held = (keyspace?.partitions?.groups ?? [keyspace]).flatMap((each) => quorumOf(each) ?? []);
    if (held.length > 0) return Math.max(...held);
    const record = this.#options.group.records.find(({ config }) => config.name === name);
    return (record && this.#recorded(record)) ?? writeQuorum;
  }

  /** Call it while this replica keeps up with the system group. A failed write is repeated at the next call. */
  tick(): void {
    const { group } = this.#options;
    for (const record of group.records) {
      const { assignment, config, created } = record;
      if (this.#isWriting || config.engine !== 'semisync' || assignment === undefined) continue;
      const first = this.#options.keyspace(config.name)?.partitions?.groups[0];
      const writeQuorum = first?.leader()?.isSelf === true ? quorumOf(first) : undefined;
      if (writeQuorum === undefined || writeQuorum === (this.#recorded(record) ?? config.writeQuorum)) continue;
      this.#isWriting = true;
      const value = Buffer.from(JSON.stringify({ created, writeQuorum }));
      void submitTo(group.member, {
        operations: [{ op: 'put', key: PREFIX + config.name, value, returnPrevious: true }],
      })
        .catch(() => undefined)
        .finally(() => (this.#isWriting = false));
    }
  }

  /** Ignores the entry of a dropped keyspace of the same name. */
  #recorded({ config, created }: PlacedRecord): number | undefined {
    const item = this.#options.group.member.reader.get(PREFIX + config.name);
    const stored = item && (parse(item) as { readonly created: number; readonly writeQuorum: number });
    return stored?.created === created ? stored.writeQuorum : undefined;
  }
}

function quorumOf(group: Keyspace | undefined): number | undefined {
  const status = group?.admin?.status().engine;
  return status?.engine === 'semisync' ? status.writeQuorum : undefined;
}
