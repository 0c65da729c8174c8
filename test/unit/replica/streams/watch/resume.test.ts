import t from 'tap';
import { HeldRequests } from '../../../../../src/replica/held-requests.js';
import { replicaId } from '../../../../../src/base/brand.js';
import type { Scheduler } from '../../../../../src/base/scheduler.js';
import { PartitionedKeyspace } from '../../../../../src/replica/routing/partitioned/keyspace.js';
import { LineageTracker } from '../../../../../src/replica/routing/position/lineage-tracker.js';
import { RoutedKeyspace } from '../../../../../src/replica/routing/routed-keyspace.js';
import { openWatch } from '../../../../../src/replica/streams/watch/keyspace-watch.js';
import { findStart, type WatchRequest } from '../../../../../src/replica/streams/watch/start.js';
import { FakeFeed } from '../../../../fixtures/fake-feed.js';
import { FakeKeyspace } from '../../../../fixtures/fake-keyspace.js';

type Request = Omit<WatchRequest, 'filter' | 'keyspace'>;

const filter = { prefix: '' };

/** A keyspace with every partition at revision 2. Timers run on `expire`. */
class Served {
  readonly keyspace: RoutedKeyspace;
  groups: FakeKeyspace[] = [];
  readonly #tracker: LineageTracker;
  readonly #timers = new Set<() => void>();
  readonly #scheduler: Scheduler = {
    nextTurn: () => undefined,
    every: () => () => undefined,
    after: (_delayMs, task) => {
      this.#timers.add(task);
      return () => void this.#timers.delete(task);
    },
  };

  constructor(partitions: number) {
    const scheduler = this.#scheduler;
    this.#tracker = new LineageTracker(
      { history: { cluster: 'aa', created: 0 }, partitions, isSplit: false },
      { name: 'k', scheduler, waitMs: 1, hasIdentity: true },
    );
    this.keyspace = new RoutedKeyspace(this.#target(partitions), {
      scheduler,
      heldRequests: new HeldRequests(scheduler),
      holdMs: 1,
      lineage: this.#tracker,
    });
  }

  #target(partitions: number): FakeKeyspace | PartitionedKeyspace {
    this.groups = Array.from({ length: partitions }, (_, at) => {
      const feed = new FakeFeed();
      feed.put('a', 'b');
      return Object.assign(new FakeKeyspace(`k/${at}`, replicaId('n1'), []), { feed });
    });
    return partitions === 1 ? (this.groups[0] as FakeKeyspace) : new PartitionedKeyspace({ name: 'k' }, this.groups);
  }

  split(): void {
    const partitions = 2 * this.groups.length;
    this.keyspace.retireGroups();
    this.keyspace.release(this.#target(partitions));
    this.#tracker.follow({ ...this.#tracker.current, partitions, isSplit: true });
  }

  expire(): void {
    for (const task of this.#timers) task();
  }

  /** The id of the first event of a watch. */
  firstId(request: Request): Promise<string> {
    return new Promise((resolve, reject) => {
      const sink = { onChanges: resolve, onState: resolve, onProgress: resolve, flush: () => true, onEnd: reject };
      openWatch(
        { ...request, filter, keyspace: this.keyspace, scheduler: this.#scheduler },
        { onOpened: (watch) => watch.start(sink), onElsewhere: reject, onError: reject },
      );
    });
  }

  /** The start of a watch as `<partition>@<revision>` for each group, or the code of its refusal. */
  start(request: Request): Promise<string> {
    return new Promise((resolve) => {
      findStart(
        { ...request, filter, keyspace: this.keyspace },
        ({ first, marks }) => resolve(marks.map((mark, at) => `${first + at}@${mark?.revision ?? 'now'}`).join(' ')),
        ({ code }) => resolve(code),
      );
    });
  }
}

t.test('a watch of a partition resumes in its children', async (t) => {
  const served = new Served(2);
  const after = await served.firstId({ partition: 1 });
  t.equal(await served.start({ partition: 1, after }), '1@2');
  served.split();
  t.equal(await served.start({ partition: 1, after }), '2@2 3@2');
  t.equal(await served.start({ partition: 3, partitions: 4, after }), '3@2', 'or in one of them');
  const ofChild = await served.firstId({ partition: 1 });
  t.equal(await served.start({ partition: 1, after: ofChild }), '1@2');
  served.split();
  t.equal(await served.start({ partition: 1, after }), '4@2 5@2 6@2 7@2');
  t.equal(await served.start({ partition: 1, after: ofChild }), '2@2 3@2');
});

t.test('a watch of the only partition resumes in both children', async (t) => {
  const served = new Served(1);
  const after = await served.firstId({ partition: 0 });
  served.split();
  t.equal(await served.start({ partition: 0, after }), '0@2 1@2');
});

t.test('the id of a child waits for the split', async (t) => {
  const after = await new Served(4).firstId({ partition: 1 });
  const served = new Served(2);
  const start = served.start({ partition: 1, after });
  served.split();
  t.equal(await start, '1@2');
  t.equal(served.keyspace.partitions?.groups.length, 4);
});

t.test('an id without the partition count is refused while it may be of a parent', async (t) => {
  const served = new Served(2);
  t.equal(await served.start({ partition: 1, after: '2' }), '1@2');
  served.split();
  t.equal(await served.start({ partition: 1, after: '2' }), 'bad_request');
  t.equal(await served.start({ partition: 1, partitions: 2, after: '2' }), '2@2 3@2');
  t.equal(await served.start({ partition: 3, after: '2' }), '3@2', 'no parent had that number');
  served.expire();
  t.equal(await served.start({ partition: 1, after: '2' }), '1@2', 'long after the split');
});

t.test('a replica that may have missed a split gives no final refusal', async (t) => {
  const ofChild = await new Served(4).firstId({ partition: 3 });
  const behind = new Served(2);
  const resumed = behind.start({ partition: 3, after: ofChild });
  behind.expire();
  t.equal(await resumed, 'dependencies_not_satisfied', 'the id shows that there was a split');
  for (const request of [{ after: '2,2,2,2' }, { partition: 3 }]) {
    for (const failWith of ['not_member', 'no_leader', null] as const) {
      const served = new Served(2);
      for (const group of served.groups) group.failWith = failWith;
      const start = served.start(request);
      served.expire();
      t.equal(await start, failWith ?? 'bad_request', JSON.stringify(request));
    }
  }
  const served = new Served(2);
  const start = served.start({ partition: 3 });
  served.split();
  t.equal(await start, '3@now', 'the split arrives during the read');
});
