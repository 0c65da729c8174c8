import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import { FaultyNetwork, HEALTHY_LINK, type LinkFaults } from '../../../../src/lab/live/network.js';
import type { ByteStream, StreamHandlers } from '../../../../src/transport/tcp/streams.js';

const PEER = { host: '127.0.0.1', port: 7 };

/** A dialled connection in virtual time, with a record of what arrives at either end, and when. */
class Wire {
  readonly log: string[] = [];
  readonly stream: ByteStream;
  far: StreamHandlers | null = null;
  nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly task: () => void }>();
  readonly #network: FaultyNetwork;

  constructor(faults: Partial<LinkFaults>) {
    const note = (text: string): void => void this.log.push(`${this.nowMs} ${text}`);
    const after: Scheduler['after'] = (delayMs, task) => {
      const timer = { atMs: this.nowMs + delayMs, task };
      this.#timers.add(timer);
      return () => void this.#timers.delete(timer);
    };
    const inner: ByteStream = {
      remote: '',
      queuedBytes: 0,
      attach: (handlers) => {
        note('dialled');
        this.far = handlers;
      },
      write: (buffers) => note(`sent ${Buffer.concat(buffers).toString().slice(0, 9)}`),
      end: () => note('ended'),
      destroy: () => note('destroyed'),
    };
    this.#network = new FaultyNetwork({
      inner: { connect: () => inner, listen: () => Promise.reject(new Error('not used')) },
      clock: { monotonicMs: () => this.nowMs },
      scheduler: { after, every: after, nextTurn: (task) => void after(0, task) },
      prng: createPrng(1),
    });
    this.set(faults);
    this.stream = this.#network.connect(PEER);
    this.stream.attach({
      onConnected: () => note('connected'),
      onData: (chunk) => note(`received ${chunk.toString()}`),
      onEnd: () => note('peer ended'),
      onClosed: (error) => note(`closed ${error?.code ?? 'cleanly'}`),
    });
  }

  set(faults: Partial<LinkFaults>, port = PEER.port): void {
    this.#network.setFaults(new Map([[port, { ...HEALTHY_LINK, ...faults }]]));
  }

  write(text: string): void {
    this.stream.write([Buffer.from(text)]);
  }

  pass(durationMs: number): void {
    const untilMs = this.nowMs + durationMs;
    for (;;) {
      const [next] = [...this.#timers].sort((one, other) => one.atMs - other.atMs);
      if (next === undefined || next.atMs > untilMs) break;
      this.#timers.delete(next);
      this.nowMs = next.atMs;
      next.task();
    }
    this.nowMs = untilMs;
  }
}

t.test('a delay applies to each direction, and only to its own peer', async (t) => {
  const wire = new Wire({ delayMs: 50 });
  wire.pass(50);
  wire.far?.onConnected();
  wire.pass(50);
  wire.write('a');
  wire.pass(10);
  wire.write('b');
  wire.stream.end();
  wire.far?.onData(Buffer.from('c'));
  wire.pass(100);
  wire.set({ cut: true }, PEER.port + 1);
  wire.far?.onData(Buffer.from('d'));
  const expected = [
    '50 dialled',
    '100 connected',
    '150 sent a',
    '160 received c',
    '160 sent b',
    '160 ended',
    '210 received d',
  ];
  t.strictSame(wire.log, expected);
});

t.test('a partition holds dials, bytes and resets until it heals', async (t) => {
  const wire = new Wire({ cut: true });
  wire.pass(1000);
  wire.set({});
  wire.set({ cut: true });
  wire.write('a');
  wire.far?.onData(Buffer.from('b'));
  wire.far?.onClosed(Object.assign(new Error('reset'), { code: 'ECONNRESET' }));
  wire.pass(1000);
  wire.set({});
  wire.pass(0);
  t.strictSame(wire.log, [
    '1000 dialled',
    '2000 sent a',
    '2000 received b',
    '2000 destroyed',
    '2000 closed ECONNRESET',
  ]);
});

t.test('a stream that is given up in a partition delivers nothing later, and exerts backpressure before', async (t) => {
  const wire = new Wire({});
  wire.set({ cut: true });
  wire.write('a');
  t.equal(wire.stream.queuedBytes, 0, 'the send buffer takes a little');
  wire.write('x'.repeat(3 * 1024 * 1024));
  t.equal(wire.stream.queuedBytes, 2 * 1024 * 1024 + 1);
  wire.stream.destroy();
  wire.far?.onClosed(null);
  wire.set({});
  wire.pass(1000);
  t.strictSame(wire.log, ['0 dialled', '0 destroyed', '0 closed cleanly']);
});

t.test('lost packets are retransmitted, so the stream is late but whole', async (t) => {
  const wire = new Wire({});
  wire.set({ lossPercent: 30 });
  const sent = Array.from({ length: 200 }, (_, at) => String(at));
  for (const text of sent) {
    wire.write(text);
    wire.pass(1000);
  }
  wire.pass(1_000_000);
  const arrivals = wire.log.slice(1).map((line) => line.split(' '));
  t.strictSame(
    arrivals.map(([, , text]) => text),
    sent,
  );
  const late = arrivals.filter(([atMs, , text]) => Number(atMs) - Number(text) * 1000 >= 200).length;
  t.ok(late > 40 && late < 110, `${late} of 200 are late`);

  wire.set({ lossPercent: 100 });
  wire.write('stuck');
  wire.pass(60_000);
  t.equal(wire.log.length, 201);
  wire.set({});
  t.matchStrict(wire.log.at(-1), / sent stuck$/, 'healing ends the backoff');
});
