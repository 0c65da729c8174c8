import t from 'tap';
import { startVirtualRedis } from '../../../fixtures/virtual-redis.js';

const KEYS = Array.from({ length: 200 }, (_, at) => String(at).padEnd(16_000, '.'));

t.test('a pipeline with long keys waits, instead of holding them all on the heap', async (t) => {
  const { connect, service, sleep } = await startVirtualRedis(t);
  for (const [command, reply] of [
    ['GET', '$-1'],
    ['EXISTS', ':0'],
    ['DEL', ':0'],
  ]) {
    const [socket, before] = [connect(), service.stats.commandsProcessed];
    socket.send(...KEYS.map((key) => `${command} ${key}`));
    t.ok(service.stats.commandsProcessed - before < 20, `few ${command} have started`);
    await sleep(1000);
    t.strictSame(
      socket.take(),
      KEYS.map(() => reply),
    );
  }
});

t.test('the long keys of all connections share one bound', async (t) => {
  const { connect, sleep } = await startVirtualRedis(t, { limits: { commandHeapBytes: 1_000_000 } });
  const sockets = Array.from({ length: 10 }, () => connect());
  for (const socket of sockets) socket.send(...KEYS.slice(0, 10).map((key) => `GET ${key}`));
  await sleep(1000);
  const open = sockets.filter(({ isClosed }) => !isClosed).length;
  t.ok(open > 0 && open <= 6, `${open} connections remain`);
});
