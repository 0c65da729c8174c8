import t from 'tap';
import { advisedBound } from '../../../../src/transfer/import/bound-advice.js';
import {
  ACKNOWLEDGEMENT,
  afterReading,
  afterSync,
  canRelay,
  continuationOf,
  hasWritten,
  isSuspect,
  replicasIn,
  snapshotPauseMs,
  standingOf,
  usesWait,
  type Standing,
} from '../../../../src/transfer/import/follow/source-rules.js';
import { parseInfo, type Info } from '../../../../src/transfer/shared/redis.js';
import { backlogAdviceOf, pieceBytesOf } from '../../../../src/transfer/import/redis/source-memory.js';

function info(fields: string): Info {
  return parseInfo(fields.replaceAll(' ', '\r\n'));
}

t.test('a piece takes an eighth of the free memory, within bounds', async (t) => {
  for (const [fields, bytes] of [
    ['maxmemory:32e6 used_memory:24e6', 1e6],
    ['maxmemory:32e6 used_memory:40e6 mem_not_counted_for_evict:16e6', 1e6],
    ['maxmemory:32e6 used_memory:33e6', 12 * 1024],
    ['maxmemory:0 used_memory:33e6', 8 * 1024 * 1024],
    ['', 256 * 1024],
  ] as const)
    t.equal(pieceBytesOf(info(fields)), bytes, fields);
});

t.test('an advised backlog fits, and gets no further advice', async (t) => {
  for (const [fields, expected] of [
    ['maxmemory:32e6 used_memory:4e6 repl_backlog_size:256e6', { kind: 'harmful', bytes: 7e6 }],
    ['maxmemory:32e6 used_memory:32e6 repl_backlog_size:1e6', { kind: 'harmful', bytes: 32_000 }],
    [
      'maxmemory:32e6 used_memory:28e6 repl_backlog_size:9e6 repl_backlog_active:1 mem_replication_backlog:1e6',
      { kind: 'growing', bytes: 2e6 },
    ],
    ['maxmemory:32e6 used_memory:32e6 repl_backlog_size:1e6 repl_backlog_active:1 mem_replication_backlog:1e6', null],
    ['maxmemory:2e9 used_memory:2e9 repl_backlog_size:1e6', null],
    ['maxmemory:1e9 used_memory:8e8 repl_backlog_size:1e6', null],
    ['maxmemory:0 used_memory:1e8 repl_backlog_size:1e6', { kind: 'small', bytes: 1e7 }],
    ['', null],
  ] as const) {
    t.strictSame(backlogAdviceOf(info(fields)), expected, fields);
    if (expected !== null) t.equal(backlogAdviceOf(info(`${fields} repl_backlog_size:${expected.bytes}`)), null);
  }
});

t.test('an advised bound holds a full Redis, and spares jobs', async (t) => {
  const master = (policy: string): Info =>
    info(`maxmemory:8e6 used_memory:3e6 used_memory_startup:1e6 maxmemory_policy:${policy}`);
  for (const [masters, bytes, mayHoldJobs, maxBytes, policy] of [
    [[master('allkeys-lfu')], 20e6, false, 100e6, 'allkeys-lfu'],
    [[master('allkeys-lfu')], 1e6, true, 10e6, 'volatile-lfu'],
    [[master('allkeys-lrm')], 400e6, false, 500e6, 'allkeys-lru'],
    [[master('noeviction'), master('noeviction')], 4e6, true, 20e6, 'noeviction'],
  ] as const)
    t.strictSame(advisedBound(masters, bytes, { bytes, mayHoldJobs }), { maxBytes, policy });
});

t.test('the importer confirms no offset, and asks for snapshots ever more rarely', async (t) => {
  t.strictSame(ACKNOWLEDGEMENT, ['REPLCONF', 'ACK', '0']);
  let pauseMs = 0;
  const seconds = Array.from({ length: 10 }, () => (pauseMs = snapshotPauseMs(pauseMs, 1000)) / 1000);
  t.strictSame(seconds, [2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
  t.equal(snapshotPauseMs(pauseMs, 3_600_000), 2000);
});

t.test('a promoted replica continues only the offsets that it had', async (t) => {
  const promoted = info('master_replid:b master_replid2:a second_repl_offset:101 repl_backlog_first_byte_offset:51');
  for (const [replicationId, offset, expected] of [
    ['a', 100, 'continues'],
    ['a', 101, 'other history'],
    ['c', 100, 'other history'],
    ['b', 50, 'continues'],
    ['b', 49, 'beyond backlog'],
  ] as const)
    t.equal(continuationOf(promoted, { replicationId, offset }), expected);
});

t.test('a master is confirmed only if none of its replicas can have been promoted', async (t) => {
  const calm = { info: info('role:master master_replid:a'), departed: new Map(), hasSentinel: false, watchedMs: 0 };
  const after = (answer: Info | 'down' | 'silent'): Standing =>
    standingOf({ ...calm, departed: new Map([['r:1', answer]]) });
  t.strictSame(after(info('role:master master_replid:b master_replid2:a')), { kind: 'superseded', host: 'r:1' });
  t.equal(
    after(info('role:master master_replid:b master_replid2:00 db3:keys=1')).kind,
    'superseded',
    'after a restart',
  );
  const replica = info('role:slave master_replid:b master_link_status:up master_host:::1 master_port:2');
  t.strictSame(after(replica), { kind: 'superseded', host: '[::1]:2' });
  t.strictSame(after('silent'), { kind: 'doubtful', host: 'r:1' });
  for (const answer of [
    'down',
    info('role:slave master_replid:a'),
    info('role:master master_replid:b master_replid2:00'),
  ] as const)
    t.equal(after(answer).kind, 'master');
  t.strictSame(standingOf({ ...calm, info: replica }), { kind: 'demoted', host: '[::1]:2' });
  t.equal(standingOf({ ...calm, info: info('role:master master_failover_state:waiting-for-sync') }).kind, 'undecided');
  t.equal(standingOf({ ...calm, hasSentinel: true }).kind, 'undecided');
  t.equal(standingOf({ ...calm, hasSentinel: true, watchedMs: 20_000 }).kind, 'master');
  const lines = ['port=0,offset=0,lag=0', 'port=1,offset=9,lag=1', 'port=2,offset=9,lag=3'];
  const listed = replicasIn(info(lines.map((line, at) => `slave${at}:ip=r,${line}`).join(' ')));
  t.strictSame(Object.fromEntries(listed), { 'r:1': true, 'r:2': false });
});

t.test('only a read-only replica with the stream of its master is a relay', async (t) => {
  const master = info('run_id:m master_replid:a sync_full:1 slave0:ip=h,port=1,lag=0');
  const healthy = 'run_id:r master_replid:a master_link_status:up slave_read_only:1';
  const from = { replicationId: 'a', offset: 50 };
  t.equal(canRelay(master, info(healthy), from), true);
  for (const fault of [
    'master_replid:b',
    'master_link_status:down',
    'slave_read_only:0',
    'shutdown_in_milliseconds:9',
    'repl_backlog_first_byte_offset:52',
  ])
    t.equal(canRelay(master, info(`${healthy} ${fault}`), from), false, fault);
  t.strictSame(afterSync({}, master, info(healthy)), { ownSyncs: { r: 1 }, suspects: { m: null } });
  t.strictSame(
    ['wait', 'waitaof', 'get'].map((name) => usesWait(info(`cmdstat_${name}:calls=1`))),
    [true, true, false],
  );
});

t.test('a save does not hide a writer', async (t) => {
  const at = (changes: number, saved: number): Info =>
    info(`rdb_changes_since_last_save:${changes} rdb_last_save_time:${saved}`);
  t.strictSame(
    [at(5, 1), at(6, 1), at(5, 2)].map((after) => hasWritten(at(5, 1), after)),
    [false, true, true],
  );
});

t.test('a master whose replicas left before the import is a suspect until it takes a write', async (t) => {
  for (const [fields, ownSyncs, expected] of [
    ['sync_full:0', {}, false],
    ['sync_full:1', {}, true],
    ['sync_full:1 slave0:ip=h,port=1,lag=0', {}, false],
    ['sync_full:2 cmdstat_sync:calls=2', {}, false],
    ['sync_full:2 cmdstat_sync:calls=1 cmdstat_psync:calls=1,usec=1', {}, true],
    ['sync_full:2 cmdstat_sync:calls=1 cmdstat_psync:calls=3,rejected_calls=0,failed_calls=2', { a: 1 }, false],
    ['sync_full:1', { a: 1 }, false],
    ['sync_full:1', { b: 1 }, true],
    ['sync_full:1 sync_partial_ok:1', { a: 1 }, true],
  ] as const) {
    const first = info(`run_id:a ${fields}`);
    const resumed = afterSync(afterSync({ ownSyncs }, first), info('run_id:a sync_full:9'));
    t.equal(isSuspect(resumed, first), expected, `${fields} after ${JSON.stringify(ownSyncs)}`);
  }
  let evidence = afterSync({}, info('sync_full:1 rdb_changes_since_last_save:7'));
  const verdicts = [7, 0, 1, 0].map((changes) => {
    const reading = info(`rdb_changes_since_last_save:${changes}`);
    return isSuspect((evidence = { ...evidence, ...afterReading(evidence, reading) }), reading);
  });
  t.strictSame(verdicts, [true, true, false, false], 'a save is no write');
});
