import { groupId, type GroupId, type ReplicaId } from '../../base/brand.js';
import type { PartitionSize, SizeQuery, SizeReport } from '../../engines/messages.js';
import type { KeyspaceAccount, Query } from './account.js';
import type { Accounts } from './accounts.js';

export const SIZES_GROUP: GroupId = groupId('~sizes', 0);
/** The shortest interval between reports, and the one after which an unchanged report is repeated, since one may be lost. */
const INTERVAL_MS = { changed: 20, unchanged: 1000 } as const;

export interface SizeReportsOptions {
  readonly self: ReplicaId;
  readonly accounts: Pick<Accounts, 'confirming' | 'find' | 'reporting'>;
  /** The connected members of the cluster that take reports. */
  peers(): readonly ReplicaId[];
  send(message: SizeQuery | SizeReport): void;
}

/** Tells all replicas the sizes of the placed partitions that this one leads, if their keyspace has a bound, and carries the queries of rounds. */
export class SizeReports {
  readonly #options: SizeReportsOptions;
  readonly #sent = new WeakMap<KeyspaceAccount, { readonly atMs: number; readonly sizes: readonly PartitionSize[] }>();

  constructor(options: SizeReportsOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const options = this.#options;
    for (const confirmations of options.accounts.confirming) confirmations.tick();
    for (const account of options.accounts.reporting) {
      account.expireReports();
      const sent = this.#sent.get(account);
      const ageMs = nowMs - (sent?.atMs ?? Number.NEGATIVE_INFINITY);
      if (ageMs < INTERVAL_MS.changed) continue;
      const { report } = account;
      const { sizes } = report;
      if (sizes.length === 0) continue;
      if (ageMs < INTERVAL_MS.unchanged && sizes.every((size, at) => size === sent?.sizes[at])) continue;
      this.#sent.set(account, { atMs: nowMs, sizes });
      for (const to of options.peers()) options.send({ type: 'sizeReport', from: options.self, to, ...report });
    }
  }

  ask(query: Query): void {
    const options = this.#options;
    for (const to of options.peers()) options.send({ type: 'sizeQuery', from: options.self, to, ...query });
  }

  onMessage(message: SizeQuery | SizeReport): void {
    const options = this.#options;
    const account = options.accounts.find(message.keyspace);
    if (message.type === 'sizeReport') return account?.onReport(message);
    account?.onQuery(message, (report) =>
      options.send({ type: 'sizeReport', from: options.self, to: message.from, ...report }),
    );
  }
}
