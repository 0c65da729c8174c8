import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate as afterPoll } from 'node:timers/promises';
import t from 'tap';
import { DirectReads } from '../../../src/base/direct-reads.js';
import { systemScheduler, withTurnAtOnce } from '../../../src/base/scheduler.js';
import { until } from '../../fixtures/until.js';

t.test('only a small chunk of a lone sender gets its turn at once', async (t) => {
  const reads = new DirectReads();
  let turns = 0;
  const open = () =>
    reads.attach(new Readable({ read() {} })).on('data', () => systemScheduler.nextTurn(() => turns++));
  const [a, b] = [open(), open()];
  const turnsAtOnce = async (bytes: number, ...senders: Readable[]) => {
    turns = 0;
    for (const sender of senders) sender.push(Buffer.alloc(bytes));
    const atOnce = turns;
    await afterPoll();
    t.equal(turns, senders.length, 'every turn runs once');
    return atOnce;
  };
  t.equal(await turnsAtOnce(10, a), 0);
  t.equal(await turnsAtOnce(10, a), 1);
  t.equal(await turnsAtOnce(1000, a), 0);
  t.equal(await turnsAtOnce(10, b, b), 0, 'no turn overtakes one that waits');
});

t.test('an exception reaches its handler before the turn runs', async (t) => {
  let turns = 0;
  const fail = (): void => {
    systemScheduler.nextTurn(() => turns++);
    throw new Error('violation');
  };
  t.throws(() => withTurnAtOnce(fail), /violation/);
  t.equal(turns, 0);
  await afterPoll();
  t.equal(turns, 1);
});

t.test('a paused socket stops reading, and later delivers all bytes in order before its end', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const sent = Buffer.from(Uint32Array.from({ length: 1 << 20 }, (_, at) => at).buffer);
  connect((server.address() as AddressInfo).port, '127.0.0.1').end(sent);
  const [socket] = (await once(server, 'connection')) as [Socket];
  const chunks: Buffer[] = [];
  new DirectReads().attach(socket).on('data', (chunk: Buffer) => chunks.push(chunk) === 3 && socket.pause());
  await until('a full buffer', () => socket.readableLength >= socket.readableHighWaterMark);
  t.equal(chunks.length, 3);
  t.ok(socket.bytesRead < sent.length / 4);
  await once(socket.resume(), 'end');
  t.ok(Buffer.concat(chunks).equals(sent));
});
