import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/client.js';
import { settled } from '../../../src/client/member-progress.js';
import type { MemberChange, MembersView } from '../../../src/client/members.js';
import { run } from '../../cli/program.js';
import { memberView, membersView } from './members-view.js';

const LEAVING: MemberChange = {
  id: 'n2',
  state: 'leaving',
  peer: null,
  replaced_by: null,
  waits_for: 'n2 to return',
  blocked: true,
  may_lose: [],
};
const BEFORE = membersView({ members: [memberView('n1'), memberView('n2')] });
const DURING = { ...BEFORE, changes: [LEAVING] };
const AFTER = membersView({ members: [memberView('n1'), memberView('n2', { role: 'removed' })] });

/** Serves a view, and breaks the connection of each removal. */
async function replica(t: Test, view: MembersView): Promise<{ node: string; removals: number; view: MembersView }> {
  const state = { node: '', removals: 0, view };
  const server = createServer(({ method, socket, url }, response) => {
    if (method === 'DELETE') {
      state.removals++;
      socket.destroy();
    } else if (url === '/admin/members') response.end(JSON.stringify(state.view));
    else response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close().closeAllConnections());
  state.node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return state;
}

t.test('a removal whose reply is lost is followed, and not resent', async (t) => {
  const server = await replica(t, DURING);
  const seen: MemberChange[] = [];
  const changed = await connect({ node: server.node }).removeMember('n2', {
    onProgress: (changes) => {
      seen.push(...changes);
      server.view = AFTER;
    },
  });
  t.strictSame([changed.members, seen, server.removals], [AFTER.members, [LEAVING], 1]);
});

t.test('a removal whose reply is lost is followed at a replica that has yet to apply it', async (t) => {
  const server = await replica(t, BEFORE);
  const onProgress = (): void => void (server.view = AFTER);
  const changed = await connect({ node: server.node }).removeMember('n2', { onProgress });
  t.strictSame([changed.members, server.removals], [AFTER.members, 1]);
});

t.test('a wait does not believe a new replica that has yet to receive the changes', async (t) => {
  const views = [{ ...BEFORE, caught_up: false }, DURING, { ...AFTER, caught_up: true }];
  const last = views.at(-1);
  t.equal(await settled(() => Promise.resolve(views.shift() ?? BEFORE), {}), last);
});

t.test('a removal that left no trace has an unknown outcome', async (t) => {
  const { node } = await replica(t, BEFORE);
  await t.rejects(connect({ node }).removeMember('n2', { onProgress: () => undefined, timeoutMs: 400 }), {
    code: /^outcome_unknown$/,
  });
});

t.test('a wait does not believe a removed replica, which knows of no change', async (t) => {
  const log = { keyspace: 'default', leader: 'n1', leader_http: null, index: 9, committed_index: 9, committed: true };
  const keyspaces = [{ ...log, joint: false, voters: ['n1'], outgoing: [], learners: [], removed: ['n2'] }];
  const own = membersView({ id: 'n2', keyspaces, members: [memberView('n1'), memberView('n2', { role: 'member' })] });
  const [removed, member] = [await replica(t, own), await replica(t, DURING)];
  t.strictSame((await connect({ nodes: [removed.node, member.node] }).members()).changes, [LEAVING]);
  await t.rejects(connect({ node: removed.node }).waitForMembers(), { code: /^not_member$/ });
  const electing = await replica(t, { ...DURING, keyspaces: keyspaces.map((each) => ({ ...each, leader: null })) });
  t.strictSame(
    (await connect({ nodes: [removed.node, electing.node] }).members()).changes,
    [LEAVING],
    'during an election',
  );
});

t.test('a wait for all members lasts until the partitions have moved', async (t) => {
  const server = await replica(t, { ...BEFORE, moves: 2 });
  const client = connect({ node: server.node });
  t.hasStrict(await client.waitForMembers({ ids: ['n2'] }), { moves: 2 }, 'a wait for named members does not');
  await t.rejects(
    settled(async () => server.view, { timeoutMs: 0 }),
    { code: /^change_pending$/, message: /2 left/ },
  );
  const seen: number[] = [];
  await client.waitForMembers({
    onProgress: (_changes, moves) => {
      seen.push(moves);
      server.view = { ...BEFORE, moves: 0 };
    },
  });
  t.strictSame(seen, [2, 0]);
});

t.test('member list --wait goes on at the other members when its replica is removed', async (t) => {
  const staying = await replica(t, AFTER);
  const members = [memberView('n1', { http: staying.node }), memberView('n2', { role: 'removed' })];
  const { node } = await replica(t, membersView({ id: 'n2', members }));
  t.matchStrict(await run(['member', 'list', '--wait', '--node', node]), {
    exit: 0,
    stderr: /^n2 was removed: asking the other members\nremoved, never/,
  });
});
