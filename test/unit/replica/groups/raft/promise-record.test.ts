import t from 'tap';
import { loadTopology } from '../../../../../src/config/load.js';
import { PromiseRecord } from '../../../../../src/replica/groups/raft/promise-record.js';

function directory() {
  const storage = { promiseMs: 0, recordPromise: (promiseMs: number) => void (storage.promiseMs = promiseMs) };
  const start = (electionMs: number) => {
    const timing = {
      tickMs: 10,
      heartbeatMs: 50,
      electionTimeoutMs: [electionMs, 2 * electionMs],
      diskStallMs: 20_000,
    };
    const text = JSON.stringify({ cluster: 'c', replicas: [{ id: 'n1', peer: '127.0.0.1:1' }], timing });
    const { topology } = loadTopology({ text, workingDir: '/' });
    return new PromiseRecord(storage, { monotonicMs: () => 0, wallMs: () => 0 }, topology);
  };
  return { storage, start };
}

t.test('a longer promise outlasts restarts until it has ended', async (t) => {
  const { start, storage } = directory();
  t.strictSame(start(5000).optionsFor(true), { leaseReads: true, earlierPromiseTicks: 0 });
  const shorter = start(800);
  t.equal(shorter.optionsFor(true).earlierPromiseTicks, 500);
  shorter.tick(4999);
  t.equal(start(800).optionsFor(false).earlierPromiseTicks, 500, 'also a second restart, without leases');
  shorter.tick(5000);
  t.equal(storage.promiseMs, 800);
});

t.test('a replica without leases records nothing', async (t) => {
  const { start, storage } = directory();
  t.equal(start(5000).optionsFor(false).earlierPromiseTicks, 0);
  t.equal(storage.promiseMs, 0);
});
