/** The writes of a world, and which of them the manual gives up. */
import type { Disk, History, Host } from './host.js';
import { isLeaderless, type KeyspaceName } from './topologies.js';
import { put } from '../fixtures/replica/leaderless-caller.js';

export interface Write {
  readonly keyspace: KeyspaceName;
  readonly key: string;
  /** The histories whose disks may hold the key. */
  readonly histories: History[];
  /**
   * What the explored cluster owes. A write is `endangered` once old copies have replaced a majority of its holders: it
   * must then survive, or stay on the disk of a replica that stops with `history_lost`.
   */
  duty: 'none' | 'kept' | 'endangered';
  /** Whether the host demanded a login when it took the write. */
  readonly isPrivate: boolean;
  /** `ok`, the code of the error, or null while the write is in flight. */
  outcome: string | null;
}

export class Ledger {
  readonly writes: Write[] = [];
  /** The disks of replicas that have stopped with `history_lost`. */
  readonly witnesses = new Set<Disk>();

  /** Sends one write to each keyspace of a running host. With `isOwed`, the cluster must keep those that it acknowledges. */
  send({ disk, file, mayReuseDots, name, node }: Host, isOwed: boolean, keyspaces = file.keyspaces): readonly Write[] {
    return keyspaces.flatMap((keyspace) => {
      const target = node?.router.keyspace(keyspace);
      // The client protocols refuse every request while the users are unknown.
      if (target === undefined || node?.router.access.missing !== null) return [];
      if (mayReuseDots && isLeaderless(keyspace)) return [];
      const key = `${disk.history}-${keyspace}-${this.writes.length}-at-${name}`;
      const isPrivate = node.router.access.anonymous.isNobody;
      const write: Write = { keyspace, key, histories: [disk.history], duty: 'none', isPrivate, outcome: null };
      this.writes.push(write);
      void put(target, key, 'v').then(({ code }) => {
        write.outcome = code ?? 'ok';
        if (code === null && isOwed && disk.history === 'ours') write.duty = 'kept';
        return write;
      });
      return write;
    });
  }

  /** Gives up the leaderless and the endangered writes that none of the remaining disks holds. */
  onDiskLost(remaining: readonly Disk[]): void {
    for (const write of this.writes) {
      const mayGo = isLeaderless(write.keyspace) || write.duty === 'endangered';
      if (mayGo && holdersOf(write, [...remaining, ...this.witnesses]) === 0) write.duty = 'none';
    }
  }

  /** Called when old copies have replaced some of the voters' disks. */
  onRewound(disks: readonly Disk[]): void {
    for (const write of this.writes) {
      if (write.duty === 'kept' && 2 * holdersOf(write, disks) <= disks.length) write.duty = 'endangered';
    }
    this.onDiskLost(disks);
  }

  /** Gives up the writes that the survivor of a recovery or a forced promotion lacks. */
  keepOnly(survivors: readonly Disk[], keyspace?: KeyspaceName): void {
    for (const write of this.writes)
      if ((keyspace ?? write.keyspace) === write.keyspace && holdersOf(write, survivors) === 0) write.duty = 'none';
  }

  /** Whether the cluster may lack the write. */
  excuses(write: Write): boolean {
    if (write.duty === 'none') return true;
    const mayStayBehind = write.duty === 'endangered' || isLeaderless(write.keyspace);
    return mayStayBehind && holdersOf(write, [...this.witnesses]) > 0;
  }
}

function holdersOf({ key }: Write, disks: readonly Disk[]): number {
  return disks.filter(({ keys }) => keys.has(key)).length;
}
