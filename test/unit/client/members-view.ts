import type { MembersView, MemberView } from '../../../src/client/members.js';

export function memberView(id: string, changed: Partial<MemberView> = {}): MemberView {
  const addresses = { region: null, peer: null, http: null, redis: null };
  return { id, role: 'voter', ...addresses, folder_known: true, connected: true, keyspaces: [], ...changed };
}

export function membersView(changed: Partial<MembersView>): MembersView {
  return { id: 'n1', changes: [], members: [memberView('n1')], keyspaces: [], leaderless: [], ...changed };
}
