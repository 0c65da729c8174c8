import t from 'tap';
import { bareProbeResponse } from '../../../../src/api/http/bare-probe.js';

const checks = {
  departure: { onProbe: () => undefined },
  liveness: () => [],
  readiness: () => [{ name: 'writes', ok: false, detail: '/data is full' }],
};
const ask = (line: string) => bareProbeResponse(`${line}\r\n\r\n`, checks);

t.test('a failed check gives 503 without its name or detail, unless it is excluded', async (t) => {
  t.matchStrict(ask('GET /readyz?verbose HTTP/1.1'), /^HTTP\/1.1 503 .*\r\n\r\nfailed$/s);
  t.matchStrict(ask('HEAD /readyz HTTP/1.0'), /^HTTP\/1.1 503 .*\r\n\r\n$/s);
  t.matchStrict(ask('GET /readyz?exclude=other%2Cwrites HTTP/1.1'), /^HTTP\/1.1 200 /);
  t.matchStrict(ask('GET /livez?%=%ff HTTP/1.1'), /^HTTP\/1.1 200 /);
  t.equal(ask('GET /status HTTP/1.1\r\n\r\nGET /livez HTTP/1.1'), null);
});

t.test('a probe can name keyspaces', async (t) => {
  const readiness = (names?: readonly string[]) => [{ name: 'groups', ok: names?.join('+') === 'a+b', detail: '' }];
  t.matchStrict(
    bareProbeResponse('GET /readyz?keyspace=a,b HTTP/1.1\r\n\r\n', { ...checks, readiness }),
    /^HTTP\/1.1 200 /,
  );
});
