import type { ReplicaId } from '../../../base/brand.js';
import type { FoundingNote } from '../../../replica/founding-note.js';

/** The founding note of a simulated machine, which outlasts the loss of its data directory. */
export class MachineNote implements FoundingNote {
  readonly place = 'the founding note';
  members: readonly ReplicaId[] | null = null;

  write(members: readonly ReplicaId[] | null): void {
    this.members = members;
  }
}
