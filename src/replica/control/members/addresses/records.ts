import { Buffer } from 'node:buffer';
import type { AddressStatement } from '../../../../base/addresses.js';
import type { ReplicaId } from '../../../../base/brand.js';
import type { RaftMember } from '../../../groups/raft/member.js';
import { submitTo } from '../../metadata/record-store.js';
import { parse } from '../../metadata/records.js';
import type { AddressBook } from './address-book.js';
import { restated } from './statements.js';

const ADDRESS_PREFIX = 'address/';

/** The address statements in the system group: each member writes its own, and enters the others into its address book. */
export class AddressRecords {
  readonly #self: ReplicaId;
  readonly #book: AddressBook;
  readonly #isUp: (replica: ReplicaId) => boolean;
  #revision = 0;
  #hasStated = false;

  constructor(self: ReplicaId, book: AddressBook, isUp: (replica: ReplicaId) => boolean) {
    this.#self = self;
    this.#book = book;
    this.#isUp = isUp;
  }

  /** Call it only while the member is caught up. A failed write is retried at the next call. */
  check(system: RaftMember): void {
    if (system.revision !== this.#revision) {
      this.#revision = system.revision;
      const { members } = system.memberships.committed.membership;
      const recorded = members.flatMap(({ id }) => readStatement(system, id) ?? []);
      this.#book.onStatements(null, recorded, this.#isUp);
      if (members.some(({ id }) => id === this.#self)) this.#book.dropContacts();
    }
    const own = this.#book.statementOf(this.#self);
    if (this.#hasStated || own === undefined) return;
    this.#hasStated = true;
    const recorded = readStatement(system, own.id);
    const next = restated(recorded, own);
    if (next === recorded) return;
    const value = Buffer.from(JSON.stringify(next));
    const put = { op: 'put', key: ADDRESS_PREFIX + own.id, value, returnPrevious: true } as const;
    submitTo(system, { operations: [put] }).catch(() => (this.#hasStated = false));
  }
}

export function readStatement({ reader }: RaftMember, id: ReplicaId): AddressStatement | undefined {
  const item = reader.get(ADDRESS_PREFIX + id);
  return item === undefined ? undefined : (parse(item) as AddressStatement);
}
