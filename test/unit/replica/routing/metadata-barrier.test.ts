import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import type { AttemptOutcome } from '../../../../src/replica/routing/forwarding/index.js';
import { MetadataBarrier } from '../../../../src/replica/routing/metadata-barrier.js';
import type { KvReader } from '../../../../src/kv/types.js';

const [N1, N2, N3] = ['n1', 'n2', 'n3'] as [ReplicaId, ReplicaId, ReplicaId];
const CONFIRMED = { kind: 'state', state: {} } as unknown as AttemptOutcome;

/** Replica n1 of three; the test answers for the others, and decides when time passes. */
class Replicas {
  nowMs = 0;
  readonly connected = new Set([N2, N3]);
  readonly asked: { readonly to: ReplicaId; readonly end: (ending: AttemptOutcome) => void }[] = [];
  readonly #timers = new Set<() => void>();
  late: readonly ReplicaId[] | null = null;

  constructor() {
    const barrier = new MetadataBarrier({
      topology: { timing: { heartbeatMs: 50 } },
      replica: { self: N1, cluster: { ids: [N1, N2, N3] } },
      store: { read: (_consistency, waiter, token) => waiter.onReadable(token, {} as KvReader) },
      forwarder: { askOne: (_group, to, _body, end) => void this.asked.push({ to, end }) },
      clock: { monotonicMs: () => this.nowMs },
      scheduler: {
        every: (_ms, task) => {
          this.#timers.add(task);
          return () => this.#timers.delete(task);
        },
      },
      isUp: (replica) => this.connected.has(replica),
    });
    void barrier.wait().then((late) => (this.late = late));
  }

  /** Who was asked since the last call. */
  answer(ending: AttemptOutcome): readonly ReplicaId[] {
    const asked = this.asked.splice(0);
    for (const { end } of asked) end(ending);
    return asked.map(({ to }) => to);
  }

  pass(ms: number): void {
    this.nowMs += ms;
    for (const task of this.#timers) task();
  }

  /** Null: it is not known yet. */
  async result(): Promise<readonly ReplicaId[] | null> {
    await new Promise((resolve) => setImmediate(resolve));
    if (this.late !== null) t.equal(this.#timers.size, 0, 'no timer is left');
    return this.late;
  }
}

t.test('it holds when every connected replica has confirmed it', async (t) => {
  const replicas = new Replicas();
  t.equal(await replicas.result(), null);
  const [first, second] = replicas.asked;
  first?.end(CONFIRMED);
  t.equal(await replicas.result(), null, 'one is missing');
  second?.end(CONFIRMED);
  t.strictSame(await replicas.result(), []);
});

t.test('a replica is asked again when the message or the answer was lost', async (t) => {
  const replicas = new Replicas();
  for (const ending of [
    'unsent',
    'lost',
    'late',
    { kind: 'error', error: new KvorumError('busy') },
  ] as AttemptOutcome[]) {
    t.strictSame(replicas.answer(ending), [N2, N3]);
    t.equal(await replicas.result(), null);
    replicas.pass(100);
  }
  t.strictSame(replicas.answer(CONFIRMED), [N2, N3]);
  t.strictSame(await replicas.result(), []);
});

t.test('a replica that is down, or loses its link, holds nothing up', async (t) => {
  const replicas = new Replicas();
  replicas.connected.delete(N2);
  replicas.answer('lost');
  replicas.pass(100);
  t.strictSame(replicas.answer(CONFIRMED), [N3]);
  t.strictSame(await replicas.result(), []);
});

t.test('neither does one without a leader, or that stops', async (t) => {
  for (const code of ['no_leader', 'draining', 'not_member'] as const) {
    const replicas = new Replicas();
    replicas.answer({ kind: 'error', error: new KvorumError(code) });
    t.strictSame(await replicas.result(), [], code);
  }
});

t.test('one that is connected and does not confirm is named in the end', async (t) => {
  const replicas = new Replicas();
  replicas.asked[1]?.end(CONFIRMED);
  replicas.pass(6999);
  t.equal(await replicas.result(), null);
  replicas.pass(1);
  t.strictSame(await replicas.result(), [N2]);
});
