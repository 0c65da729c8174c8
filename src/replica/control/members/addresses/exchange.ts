import type { AddressExchange } from '../../../../transport/transport.js';
import type { ClusterAdmission } from '../../founding/admission.js';
import type { IncarnationLinks } from '../../repair/incarnation-links.js';
import type { AddressBook } from './address-book.js';
import type { AddressChangeGuard } from './change-guard.js';

export interface ExchangeParts {
  readonly addresses: AddressBook;
  readonly admission: Pick<ClusterAdmission, 'onMembership' | 'onSought' | 'seeks'>;
  readonly links: Pick<IncarnationLinks, 'isQuarantined'>;
  readonly guard: AddressChangeGuard;
}

/** States this replica's addresses, and connects the address book to the transport. Call it before the transport starts. */
export function openExchange({ addresses, admission, guard, links }: ExchangeParts): AddressExchange {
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
    obstacleToAddressChange: (peer, incarnation, address) => guard.obstacleTo(peer, incarnation, address),
    seeks: (peer) => admission.seeks(peer),
    onSought: (by, address, toFolder) => admission.onSought(by, address, toFolder),
  };
}
