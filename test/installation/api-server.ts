import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { Helm, type Manifest } from '../fixtures/helm.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { https } from './pods.js';

export type Api = (method: string, path: string, body?: object) => Promise<Manifest>;

/** An API server on loopback, without nodes. Without `controllers` it only validates and stores. */
export async function startApiServer(t: Test, folder: string, controllers?: string): Promise<{ api: Api; helm: Helm }> {
  const start = (program: string, flags: object): void => {
    const log = openSync(join(folder, `${program}.log`), 'w');
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const child = spawn(program, args, {
      cwd: folder,
      env: { PATH: process.env['PATH'] },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    const ended = once(child, 'exit');
    t.teardown(async () => {
      child.kill('SIGKILL');
      await ended;
    });
  };
  const [port, ...etcdPorts] = await portsBelowEphemeral(3);
  const [clients, peers] = etcdPorts.map((each) => `http://127.0.0.1:${each}`);
  const token = randomUUID();
  writeFileSync(join(folder, 'tokens.csv'), `${token},test,test,system:masters\n`);
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(folder, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const server = `https://127.0.0.1:${port}`;
  start('etcd', {
    'listen-client-urls': clients,
    'advertise-client-urls': clients,
    'listen-peer-urls': peers,
    'initial-advertise-peer-urls': peers,
    'initial-cluster': `default=${peers}`,
  });
  start('kube-apiserver', {
    'etcd-servers': clients,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': folder,
    'token-auth-file': 'tokens.csv',
    'service-cluster-ip-range': '192.0.2.0/24',
    'service-account-issuer': server,
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
  });
  const ca = join(folder, 'apiserver.crt');
  const api: Api = async (method, path, content) => {
    const headers = {
      authorization: `Bearer ${token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    };
    const { body, status } = await https(
      { host: '127.0.0.1', port, method, path, headers, ca: readFileSync(ca) },
      content,
    );
    if (status >= 300) throw new Error(`${method} ${path}: ${body}`);
    return body.startsWith('{') ? JSON.parse(body) : body;
  };
  await retryUntil('the start of the API server', () => api('GET', '/readyz'), { timeoutMs: 2 * PATIENCE_MS });
  const helm = new Helm(folder, {
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': ca } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  });
  if (controllers !== undefined)
    start('kube-controller-manager', {
      kubeconfig: 'kubeconfig',
      controllers,
      'leader-elect': false,
      'secure-port': 0,
    });
  return { api, helm };
}
