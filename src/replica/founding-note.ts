import type { ReplicaId } from '../base/brand.js';

/** Names the members that a bootstrap from the replica's topology would not need. */
export interface FoundingNote {
  /** Where an operator finds the note. */
  readonly place: string;
  /** Null if there is no note; empty if it is unreadable. */
  readonly members: readonly ReplicaId[] | null;
  /** Durably replaces the note; null deletes it. Throws if that is impossible. */
  write(members: readonly ReplicaId[] | null): void;
}
