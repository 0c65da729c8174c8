import t from 'tap';
import { formatEndpoints } from '../../../src/cli/output/endpoints.js';
import { loadTopology } from '../../../src/config/load.js';
import type { SupervisedReplica } from '../../../src/host/supervisor.js';

const TLS = { cert: 'n1.crt', key: 'n1.key', ca: 'ca.crt', clients: 'none' };

/** The lines to try of a replica that listens as `listen` says, for example on 0.0.0.0. */
function linesToTry(listen: string, options: object = {}): string[] {
  const listener = (port: number): object => ({ listen: `${listen}:${port}`, advertise: `db1:${port}` });
  const replica = { id: 'n1', peer: listener(7101), http: listener(8101), redis: listener(6101) };
  const text = JSON.stringify({ cluster: 'shop', insecureAllowRemote: true, replicas: [replica], ...options });
  const { topology } = loadTopology({ text });
  const scheme = 'tls' in options ? 'https' : 'http';
  const endpoints = { peer: `${listen}:7101`, http: `${scheme}://${listen}:8101`, redis: `${listen}:6101` };
  const started = { id: 'n1', topology, endpoints, databases: [], roles: new Map() } as unknown as SupervisedReplica;
  const shown = formatEndpoints(topology, [started], { data: '', tookMs: 1, waitingFor: null });
  return shown.split('\n').filter((line) => /curl|redis-cli|import|openssl/.test(line));
}

t.test('where a replica listens on all addresses, the lines to try have the one of its certificate', async (t) => {
  for (const listen of ['0.0.0.0', '[::]']) {
    const [put, get, redis] = linesToTry(listen, { tls: TLS });
    t.matchStrict(put, / https:\/\/db1:8101\/kv\/greeting /);
    t.matchStrict(get, / https:\/\/db1:8101\/kv\/greeting$/);
    t.matchStrict(redis, /redis-cli --tls .* -h db1 -p 6101 GET greeting$/);
  }
  t.matchStrict(linesToTry('127.0.0.1')[1], / http:\/\/127\.0\.0\.1:8101\/kv\/greeting$/);
});

t.test('where the topology has a first user, the lines to try name it', async (t) => {
  const [put, get, redis] = linesToTry('127.0.0.1', { auth: { user: 'ann', password: 'secret of ann' } });
  t.matchStrict(put, /curl -u ann -X PUT/);
  t.matchStrict(get, /curl -u ann http/);
  t.matchStrict(redis, /redis-cli --user ann --askpass -p 6101/);
});

t.test('the certificates that a browser needs are named', async (t) => {
  const steps = (options: object): string => linesToTry('127.0.0.1', options).slice(3).join('\n');
  t.equal(steps({}), '');
  t.matchStrict(steps({ tls: TLS }), /^ +import \S*ca\.crt into the browser as an authority$/);
  t.matchStrict(steps({ tls: { ...TLS, clients: 'required' } }), /openssl pkcs12 -export -in clients\/operator\.crt/);
});
