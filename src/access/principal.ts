import { isBackupGrant, type KeyGrant } from './grants.js';
import { Rights } from './rights.js';
import { closestGrants, partialRoles, selectorsOf, type UserRights } from './role-selectors.js';

/** All that a user may do. The principals of its passwords and tokens share one. */
export interface Entitlement {
  readonly rights: Rights;
  /** True for the role backup. */
  readonly backsUp: boolean;
  /** The roles whose HTTP routes are refused despite the rights. */
  readonly partialRoles: readonly ('read' | 'write')[];
  /** The grants that the web page is told. They decide nothing. */
  readonly shownGrants: readonly KeyGrant[];
}

export const NO_ENTITLEMENT: Entitlement = {
  rights: new Rights([]),
  backsUp: false,
  partialRoles: [],
  shownGrants: [],
};

export function entitlementOf(user: UserRights): Entitlement {
  return {
    rights: new Rights(selectorsOf(user)),
    backsUp: user.grants.some(isBackupGrant),
    partialRoles: partialRoles(user),
    shownGrants: closestGrants(user),
  };
}

/**
 * A client's authenticated identity and rights. The connections of one secret share the object and it is updated in place, so a
 * revoked right is gone for all of them at once.
 */
export class Principal {
  /** The user's name; null for an unauthenticated client. */
  readonly user: string | null;
  /** Id of the token that the client authenticated with, or null. */
  readonly token: string | null;
  /** True for full access; the only check needed when there are no users. */
  unlimited = false;
  /** False once the user or the secret is gone, so that the client must authenticate again. */
  isKnown = true;
  entitlement = NO_ENTITLEMENT;
  rights = NO_ENTITLEMENT.rights;

  constructor(user: string | null, token: string | null, entitlement = NO_ENTITLEMENT) {
    this.user = user;
    this.token = token;
    this.become(entitlement);
  }

  /** True if the client must authenticate before doing anything. */
  get isNobody(): boolean {
    return !this.isKnown || (this.user === null && this.entitlement === NO_ENTITLEMENT);
  }

  become(entitlement: Entitlement): void {
    this.entitlement = entitlement;
    this.rights = entitlement.rights;
    this.unlimited = this.rights.unlimited;
  }

  /** Revokes this principal after its user or secret was removed. */
  end(): void {
    this.isKnown = false;
    this.become(NO_ENTITLEMENT);
  }

  /** True if the principal may write no key of the keyspace. */
  onlyReads(keyspace: string): boolean {
    return !this.unlimited && this.rights.onlyReads(keyspace);
  }
}
