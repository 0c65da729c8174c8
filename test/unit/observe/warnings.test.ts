import t from 'tap';
import { WarningJudge, type Vitals } from '../../../src/observe/warnings.js';
import { exactly } from '../../fixtures/patterns.js';

const GIB = 1024 ** 3;
const HEALTHY: Vitals = {
  nowMs: 0,
  slowDisk: null,
  disk: { dir: '/data/n1', freeBytes: 50 * GIB, totalBytes: 1000 * GIB },
  heapShare: 0.2,
  blockedMs: 20,
  slowRequests: new Map(),
  links: [{ peer: 'n2', address: 'b:7101', connected: true, lastError: null }],
  followers: [{ group: 'default/0', peer: 'n2', has: 7, last: 7 }],
  restarts: 0,
  uptimeMs: 1000,
};

function names(vitals: Partial<Vitals>): readonly string[] {
  return new WarningJudge().judge({ ...HEALTHY, ...vitals }).map(({ name }) => name);
}

t.test('what is wrong at once', async (t) => {
  t.strictSame(names({}), []);
  t.strictSame(names({ slowDisk: 'the disk takes 900 ms for a sync' }), ['slow_disk']);
  t.strictSame(names({ disk: { dir: 'd', freeBytes: 3 * GIB, totalBytes: 100 * GIB } }), ['disk_nearly_full']);
  t.strictSame(names({ disk: { dir: 'd', freeBytes: 3 * GIB, totalBytes: 10 * GIB } }), [], 'a small disk with room');
  t.strictSame(names({ disk: null, heapShare: null }), []);
  t.strictSame(names({ heapShare: 0.75 }), ['memory_nearly_full']);
  t.strictSame(names({ blockedMs: 1900 }), ['event_loop_blocked']);
  t.strictSame(names({ restarts: 2 }), ['replica_restarted']);
  t.strictSame(names({ restarts: 2, uptimeMs: 2 * 3_600_000 }), [], 'long ago');
});

t.test('slow requests are counted over a minute, and the slowest operation is named', async (t) => {
  const judge = new WarningJudge();
  const at = (nowMs: number, put: number, get = 0): readonly string[] =>
    judge
      .judge({
        ...HEALTHY,
        nowMs,
        slowRequests: new Map([
          ['http put', put],
          ['resp get', get],
        ]),
      })
      .map(({ detail }) => detail);
  t.strictSame(at(0, 5), [], 'what was slow before the first look is not of the last minute');
  t.matchStrict(at(5000, 8, 1), [/^4 requests of the last minute took more than 1000 ms, 3 of them http put$/]);
  t.matchStrict(at(50_000, 8, 1), [/^4 requests/]);
  t.strictSame(at(70_000, 8, 1), []);
});

t.test('a link that is down for a while is named with the reason', async (t) => {
  const judge = new WarningJudge();
  const links = [{ peer: 'n2', address: 'b:7101', connected: false, lastError: 'ECONNREFUSED' }];
  t.strictSame(judge.judge({ ...HEALTHY, links }), []);
  t.hasStrict(judge.judge({ ...HEALTHY, links, nowMs: 20_000 }), [
    { name: 'peer_unreachable', detail: 'no link with n2 at b:7101 for 20 s: ECONNREFUSED' },
  ]);
  t.strictSame(judge.judge({ ...HEALTHY, nowMs: 25_000 }), []);
  t.strictSame(judge.judge({ ...HEALTHY, links, nowMs: 30_000 }), [], 'a new loss begins anew');
});

t.test('a follower that does not go on is stuck; one that is only behind is not', async (t) => {
  const judge = new WarningJudge();
  const at = (nowMs: number, has: number): readonly unknown[] =>
    judge.judge({
      ...HEALTHY,
      nowMs,
      followers: ['default/0', 'default/1'].map((group) => ({ group, peer: 'n2', has, last: 100 })),
    });
  t.strictSame(at(0, 5), []);
  t.strictSame(at(20_000, 6), []);
  t.strictSame(at(40_000, 6), []);
  t.matchStrict(at(60_000, 6), [
    {
      name: exactly('member_stuck'),
      detail: /^n2 has been at entry 6 of 100 of default\/0, and of 1 further groups for 40 s/,
    },
  ]);
  t.strictSame(at(65_000, 100), []);
});

t.test('a follower is not stuck during a long snapshot, unless that snapshot keeps starting over', async (t) => {
  const judge = new WarningJudge();
  const counts = [1, 50, 100, 150, 10, 120].map((chunks, at) => {
    const waiting = { group: 'default/0', peer: 'n2', has: 0, last: 100, chunks: 0 };
    const followers = [waiting, { ...waiting, group: 'default/1', chunks }];
    return judge.judge({ ...HEALTHY, nowMs: 20_000 * at, followers }).length;
  });
  t.strictSame(counts, [0, 0, 0, 0, 0, 1]);
});

t.test('a certificate file that several ports have is refused in one warning', async (t) => {
  const leftMs = 365 * 24 * 3_600_000;
  const certificates = ['http', 'redis', 'peer'].map((port) => {
    return { port, file: 'n1.crt', leftMs, refused: port === 'peer' ? 'it is empty' : 'it has expired' };
  });
  const warnings = new WarningJudge().judge({ ...HEALTHY, certificates });
  t.matchStrict(warnings, [
    { name: exactly('certificate_refused'), detail: /of the http, redis ports is not used.*: it has expired$/ },
    { name: exactly('certificate_refused'), detail: /of the peer port is not used.*: it is empty$/ },
  ]);
  t.equal(warnings.length, 2);
});

t.test('a follower without a link is unreachable, not stuck', async (t) => {
  const judge = new WarningJudge();
  const links = [{ peer: 'n2', address: 'b:7101', connected: false, lastError: null }];
  const vitals = { ...HEALTHY, links, followers: [{ group: 'default/0', peer: 'n2', has: 0, last: 397 }] };
  judge.judge(vitals);
  t.strictSame(
    judge.judge({ ...vitals, nowMs: 60_000 }).map(({ name, peer }) => [name, peer]),
    [['peer_unreachable', 'n2']],
  );
});
