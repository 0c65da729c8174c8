import t from 'tap';
import type { Status } from '../../../src/client/status.js';
import { faultsAmong, findingsOf, type Examined } from '../../../src/observe/findings.js';
import { QUIET_STATUS } from '../../fixtures/status.js';
import { exactly } from '../../fixtures/patterns.js';

const REPLICAS = ['n1', 'n2', 'n3'].map((id) => ({
  id,
  region: null,
  peer: `${id}:7101`,
  http: `http://${id}`,
  redis: null,
}));

function examined(id: string, changed: Partial<Status> | string = {}): Examined {
  const status: Status = {
    ...QUIET_STATUS,
    id,
    version: '0.2.0',
    time_ms: 1_000_050,
    keyspaces: [{ keyspace: 'default', engine: 'raft', membership: { voters: ['n1', 'n2', 'n3'] } }],
    replicas: REPLICAS,
    ...(typeof changed === 'string' ? {} : changed),
  };
  return {
    id,
    node: `http://${id}`,
    askedMs: 1_000_000,
    answeredMs: 1_000_100,
    status: typeof changed === 'string' ? changed : status,
  };
}

t.test('a healthy cluster has no findings', async (t) => {
  t.strictSame(findingsOf([examined('n1'), examined('n2'), examined('n3')]), []);
});

t.test('a membership change is reported once, with what it waits for and may lose', async (t) => {
  const common = { peer: null, replaced_by: null, waits_for: 'n4 to run' };
  const changes = [
    { ...common, id: 'n4', state: 'joining', blocked: true, may_lose: [] },
    { ...common, id: 'n3', state: 'leaving', blocked: false, may_lose: ['likes'] },
  ] as const;
  const findings = findingsOf(['n1', 'n2'].map((id) => examined(id, { downtimes: [], member_changes: changes })));
  t.strictSame(
    findings.map(({ detail, finding }) => `${finding}: ${detail}`),
    [
      'member_change_blocked: n4 is blocked from joining: it waits for n4 to run',
      'member_leaving: n3 is leaving: it waits for n4 to run. The writes to likes that only n3 has will be lost',
    ],
  );
});

t.test('a refused address and a membership change precede their symptoms', async (t) => {
  const names = ['slow_requests', 'partitions_unavailable', 'address_not_followed'];
  const change = {
    id: 'n4',
    state: 'joining',
    peer: null,
    replaced_by: null,
    waits_for: 'n4 to run',
    blocked: true,
    may_lose: [],
  } as const;
  const status = { warnings: names.map((name) => ({ name, detail: name })), downtimes: [], member_changes: [change] };
  t.strictSame(
    findingsOf([examined('n1', status), examined('n2', status)]).map(({ finding }) => finding),
    ['address_not_followed', 'partitions_unavailable', 'member_change_blocked', 'slow_requests', 'slow_requests'],
  );
});

t.test('leaderless keyspaces whose options differ are reported', async (t) => {
  const carts = (id: string, options: object): Examined => {
    const usual = { keyspace: 'carts', engine: 'causal', conflicts: 'siblings', members: ['n1', 'n2', 'n3'] } as const;
    return examined(id, { keyspaces: [{ ...usual, ...options }] });
  };
  const detailsWith = (options: object): string[] =>
    findingsOf([carts('n1', {}), carts('n2', {}), carts('n3', options)]).map(({ detail }) => detail);
  t.strictSame(detailsWith({ members: ['n3', 'n2', 'n1'] }), []);
  t.strictSame(detailsWith({ conflicts: 'lww' }), [
    'keyspace carts has the conflicts siblings at n1, n2; lww at n3: make the topologies the same',
  ]);
  t.strictSame(detailsWith({ members: ['n2', 'n3'] }), [
    'keyspace carts has the members n1 n2 n3 at n1, n2; n2 n3 at n3: make the topologies the same',
  ]);
});

t.test('each replica is asked for its checks and warnings', async (t) => {
  const found = findingsOf([
    examined('n1', {
      not_ready: [{ name: 'disk', detail: 'full' }],
      warnings: [{ name: 'slow_disk', detail: 'slow' }],
    }),
    examined('n2', 'connect ECONNREFUSED'),
    { ...examined('n3', ''), node: null },
  ]);
  t.matchStrict(found, [
    { replica: exactly('n1'), finding: exactly('not_ready: disk'), detail: exactly('full') },
    { replica: exactly('n1'), finding: exactly('slow_disk'), detail: exactly('slow') },
    { replica: exactly('n2'), finding: exactly('no_answer'), detail: /^connect ECONNREFUSED\. Does it run/ },
    { replica: exactly('n3'), finding: exactly('not_examined') },
  ]);
});

t.test('replicas are compared', async (t) => {
  const moved = REPLICAS.map((replica) => (replica.id === 'n2' ? { ...replica, peer: 'old:7101' } : replica));
  const two = [{ keyspace: 'default', engine: 'raft', membership: { voters: ['n1', 'n2'] } }] as const;
  const found = findingsOf([
    examined('n1', { version: '0.1.0' }),
    examined('n2', { time_ms: 1_004_050, keyspaces: two }),
    examined('n3', { replicas: moved, time_ms: 1_000_900, keyspaces: two }),
  ]);
  t.matchStrict(found, [
    { replica: exactly('cluster'), finding: exactly('versions_differ'), detail: /^n1: 0\.1\.0; n2, n3: 0\.2\.0\./ },
    { replica: exactly('n2'), finding: exactly('clock_differs'), detail: /^its clock is 3\.1 s ahead of the others/ },
    {
      replica: exactly('n2'),
      finding: exactly('addresses_differ'),
      detail: /n2:7101 for n1, n2; old:7101 for n3.*latest data directory/,
    },
    { replica: exactly('cluster'), finding: exactly('even_voters'), detail: /has 2 voters, and stops when 1 are lost/ },
  ]);
});

t.test('slow responses are no clock offset, and hide no larger one', async (t) => {
  const beside = (slowMs: number, ownMs: number): readonly string[] => {
    const slow = ['n2', 'n3'].map((id) => ({ ...examined(id, { time_ms: slowMs }), answeredMs: 1_004_000 }));
    return findingsOf([examined('n1', { time_ms: ownMs }), ...slow]).map(
      ({ finding, replica }) => `${replica} ${finding}`,
    );
  };
  t.strictSame(beside(1_003_990, 1_000_050), [], 'the requests were delayed');
  t.strictSame(beside(1_000_010, 1_000_050), [], 'the responses were delayed');
  t.strictSame(beside(1_002_000, 1_004_000), ['n1 clock_differs']);
  t.strictSame(beside(1_002_000, 996_000), ['n1 clock_differs']);
});

const LINK = { address: null, connected: false };

t.test('a lost region is one finding, without what the others say about its replicas', async (t) => {
  const replicas = REPLICAS.map((replica) => ({ ...replica, region: replica.id === 'n1' ? 'us-east' : 'eu-west' }));
  const warnings = [
    { name: 'peer_unreachable', detail: 'no link with n2', peer: 'n2' },
    { name: 'peer_unreachable', detail: 'no link with n3', peer: 'n3' },
    { name: 'slow_disk', detail: 'slow' },
  ];
  const found = (connected: boolean): readonly unknown[] => {
    const links = [
      { ...LINK, peer: 'n2' },
      { ...LINK, peer: 'n3', connected },
    ];
    const first = examined('n1', { replicas, links, warnings: connected ? [] : warnings });
    return findingsOf([first, examined('n2', 'refused'), examined('n3', 'refused')]).map(
      ({ finding, replica }) => `${replica} ${finding}`,
    );
  };
  t.strictSame(found(false), ['cluster region_down', 'n1 slow_disk']);
  t.strictSame(
    found(true),
    ['n2 no_answer', 'n3 no_answer'],
    'a replica that only this machine cannot reach is not down',
  );
});

t.test('a split is named once, with the replicas that it waits for', async (t) => {
  const splits = [{ keyspace: 'carts', holds_writes: false, waits_for: ['n3'], may_cancel: true }];
  const changed = { splits, links: [{ ...LINK, peer: 'n3' }] };
  const found = findingsOf([examined('n1', changed), examined('n2', changed), examined('n3', 'refused')]);
  t.strictSame(
    found.map(({ finding }) => finding),
    ['no_answer', 'split_under_way'],
  );
  t.matchStrict(
    found[1]?.detail,
    /carts waits for n3 \(down\), and lets writes go on\. `kvorum keyspace split carts --cancel/,
  );
});

t.test('a keyspace without its write quorum is named by its leader only', async (t) => {
  const short = (leader: string): Partial<Status> => ({
    keyspaces: [{ keyspace: 'feed', engine: 'semisync', leader }],
    without_write_quorum: [{ keyspace: 'feed', detail: 'the way out' }],
  });
  t.strictSame(findingsOf([examined('n2', short('n1'))]), []);
  t.strictSame(findingsOf([examined('n1', short('n1')), examined('n2', short('n1'))]), [
    { replica: 'cluster', finding: 'no_write_quorum', detail: 'keyspace feed refuses writes: the way out' },
  ]);
});

t.test('a bound that only some replicas have is reported', async (t) => {
  const keyspaces = [{ keyspace: 'default', engine: 'raft', eviction: 'allkeys-lru', max_bytes: 9 }] as const;
  const caches = ['n1', 'n2'].map((id) => examined(id, { keyspaces }));
  t.strictSame(findingsOf([...caches, examined('n3', { keyspaces: [] })]), []);
  t.matchStrict(findingsOf([...caches, examined('n3')]), [{ detail: /"maxBytes":9} at n1, n2; {} at n3/ }]);
});

t.test('a replacement that waits for the first start of its new replica is no fault', async (t) => {
  const faultsIf = (blocked: boolean): readonly string[] => {
    const common = { blocked, peer: null, waits_for: 'n4 to run', may_lose: [] };
    const changes = [
      { ...common, id: 'n4', state: 'joining', replaced_by: null },
      { ...common, id: 'n3', state: 'leaving', replaced_by: 'n4' },
    ] as const;
    const all = [examined('n1', { downtimes: [], member_changes: changes })];
    return faultsAmong(findingsOf(all), all).map(({ replica }) => replica);
  };
  t.strictSame([faultsIf(false), faultsIf(true)], [[], ['n4', 'n3']]);
});
