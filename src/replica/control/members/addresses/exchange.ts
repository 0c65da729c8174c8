import type { AddressExchange } from '../../../../transport/transport.js';
import type { ClusterAdmission } from '../../admission/admission.js';
import type { DeclaredGroups } from '../../founding/declared/declared-groups.js';
import type { IncarnationLinks } from '../../repair/incarnation-links.js';
import type { AddressBook } from './address-book.js';
import type { AddressChangeGuard } from './change-guard.js';

export interface ExchangeParts {
  readonly addresses: AddressBook;
  readonly admission: Pick<ClusterAdmission, 'foldersOf' | 'history' | 'onMembership' | 'onSought' | 'seeks'>;
  readonly links: Pick<IncarnationLinks, 'isQuarantined'>;
  /** Null without a system group. */
  readonly declared: Pick<DeclaredGroups, 'revision'> | null;
  readonly guard: AddressChangeGuard;
}

/** States this replica's addresses, and connects the address book to the transport. Call it before the transport starts. */
export function openExchange({ addresses, admission, declared, guard, links }: ExchangeParts): AddressExchange {
  addresses.stateOwn();
  admission.onMembership(); // The first attempts to connect must not go to addresses that the peers have left.
  return {
    statements: () => addresses.statements,
    onStatements: (from, statements, isConnected) => {
      const credible = links.isQuarantined(from) ? statements.filter(({ id }) => id === from) : statements;
      addresses.onStatements(from, credible, isConnected);
    },
    statedBy: (peer) => addresses.statementOf(peer)?.current.peer ?? null,
    isQuarantined: (peer) => links.isQuarantined(peer),
    isRemoved: (peer) => addresses.isRemoved(peer),
    obstacleToAddressChange: (peer, address, { declarationsRevision, folder, history, startNumber }) => {
      // An empty replica has no history of its own by which to refuse a namesake from another cluster.
      const stated = admission.history.of(peer);
      if (stated !== null && (history ?? stated) !== stated) return 'it has another history than at its old address';
      // A directory that replaces the member's is rebuilt before it votes, so its age does not matter.
      const known = admission.foldersOf(peer);
      const isReplacing = known.length > 0 && !known.some((each) => each === folder);
      return guard.obstacleTo(peer, startNumber, address, isReplacing ? undefined : declarationsRevision);
    },
    declarationsRevision: () => declared?.revision,
    seeks: (peer) => admission.seeks(peer),
    onSought: (...sought) => admission.onSought(...sought),
  };
}
