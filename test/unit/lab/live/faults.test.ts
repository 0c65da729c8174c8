import t from 'tap';
import { formatFault, parseFault } from '../../../../src/lab/live/faults.js';
import { exactly } from '../../../fixtures/patterns.js';

const TARGETS = {
  replicas: [
    { name: 'n1', id: 'n1', region: 'eu' },
    { name: 'n2', id: 'n2-2', region: 'eu' },
    { name: 'n3', id: 'n3', region: null },
  ],
  leader: 'n3',
};

t.test('a fault is saved with the names of its replicas, and parses again', async (t) => {
  for (const [typed, saved] of [
    ['kill leader', 'kill n3'],
    ['  pause   n3,eu,n1 ', 'pause n1,n2,n3'],
    ['restart n2-2', 'restart n2'],
    ['wipe all', 'wipe n1,n2,n3'],
    ['partition eu', 'partition n1,n2'],
    ['partition n1 leader', 'partition n1 n3'],
    ['delay eu 200', 'delay n1,n2 200ms'],
    ['drop n1 n2 30%', 'drop n1 n2 30%'],
    ['heal', 'heal'],
    ['heal n1', 'heal n1'],
    ['clock n1 10', 'clock n1 +10s'],
    ['clock eu -5s', 'clock n1,n2 -5s'],
    ['lead n2 raft', 'lead n2 raft'],
    ['quorum 2', 'quorum 2'],
    ['repair', 'repair'],
  ] as const) {
    const fault = parseFault(typed, TARGETS);
    t.equal(formatFault(fault), saved);
    t.strictSame(parseFault(saved, { ...TARGETS, leader: null }), fault);
  }
});

t.test('a wrong fault is refused with what to write', async (t) => {
  for (const [typed, code, message] of [
    ['', 'bad_request', /use kill, pause/],
    ['kil n1', 'bad_request', /did you mean kill\?/],
    ['constructor', 'bad_request', /is no fault/],
    ['kill', 'bad_request', /Write: kill <replicas>/],
    ['kill n1 n2', 'bad_request', /Write: kill <replicas>/],
    ['kill n9', 'unknown_replica', /use n1, n2, n3, eu, leader or all/],
    ['kill n1,', 'unknown_replica', /"" is no replica/],
    ['partition eu n2', 'bad_request', /n2 is on both sides/],
    ['delay n1 n2', 'bad_request', /"n2" is not a whole number from 0ms to 2000ms/],
    ['delay n1 1s', 'bad_request', /not a whole number/],
    ['drop n1 101', 'bad_request', /from 0% to 100%/],
    ['clock n1 1e3', 'bad_request', /not a whole number/],
    ['lead eu', 'bad_request', /Only one replica/],
    ['lead n1 lww', 'bad_request', /Only raft and semisync/],
    ['quorum 3', 'bad_request', /from 1 to 2/],
    [`kill ${'n1,'.repeat(1000)}n1`, 'bad_request', /at most 2000 characters/],
  ] as const) {
    t.throws(() => parseFault(typed, TARGETS), { code: exactly(code), message });
  }
  t.throws(() => parseFault('kill leader', { ...TARGETS, leader: null }), { code: exactly('no_leader') });
});
