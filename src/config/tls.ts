import { dirname, resolve } from 'node:path';
import { report, type CheckContext } from './check-context.js';
import { directoryPath } from './data-dir.js';
import type { Environment, ResolvedValue, ResolvedValues } from './layers.js';
import type { PortKind, TlsConfig, TlsPortConfig } from './topology.js';
import { show } from './validate.js';

const PORT_KINDS = ['http', 'redis', 'peer'] as const satisfies PortKind[];
const FILES = ['cert', 'key', 'ca'] as const;

/** The context for resolving relative paths. */
export interface Places {
  readonly file: string | null;
  readonly workingDir: string;
  readonly env?: Environment;
}

/** A port's TLS option: its own value, else the common one, else undefined. */
function given(values: ResolvedValues, port: PortKind, option: string): ResolvedValue | undefined {
  const all = [values.get(`tls.${port}.${option}`), values.get(`tls.${option}`)];
  return all.find((each) => each !== undefined && each.value !== null);
}

function acceptedBy(values: ResolvedValues, port: PortKind): 'tls' | 'both' | 'plain' {
  const chosen = values.get(`tls.${port}.accept`)?.value ?? null;
  if (chosen !== null) return chosen as 'tls' | 'both' | 'plain';
  return given(values, port, 'cert') === undefined && given(values, port, 'key') === undefined ? 'plain' : 'tls';
}

/** Whether a port lets in only clients that are known: all its connections are encrypted, and begin with a certificate. */
export function isProtected(values: ResolvedValues, port: PortKind): boolean {
  const knowsClients = port === 'peer' || given(values, port, 'clients')?.value === 'required';
  return acceptedBy(values, port) === 'tls' && knowsClients;
}

export function isEncrypted(values: ResolvedValues, port: PortKind): boolean {
  return acceptedBy(values, port) === 'tls';
}

/** Reports incomplete TLS settings. The files are read only when a replica starts, as they may be on other hosts. */
export function checkTls(context: CheckContext, places: Places): void {
  const { bad, values } = context;
  const reported = new Set<ResolvedValue>();
  const complain = (at: ResolvedValue | undefined, message: string): void => {
    if (at === undefined || reported.has(at)) return;
    reported.add(at);
    report(context, 'error', at, message);
  };
  for (const path of ['tls', ...PORT_KINDS.map((port) => `tls.${port}`)].flatMap((at) =>
    FILES.map((file) => `${at}.${file}`),
  )) {
    const value = values.get(path);
    if (value === undefined || value.value === null) continue;
    const { problem } = pathOf(value, places);
    if (problem !== null)
      complain(value, `${path} is ${show(value.value)}: ${problem.replaceAll('a directory', 'a file')}`);
  }
  for (const port of PORT_KINDS) {
    if (acceptedBy(values, port) === 'plain') continue;
    const [cert, key, ca, clients] = ['cert', 'key', 'ca', 'clients'].map((option) => given(values, port, option));
    const refused = FILES.some((file) => bad.has(`tls.${file}`) || bad.has(`tls.${port}.${file}`));
    if (refused) continue;
    const accept = values.get(`tls.${port}.accept`);
    const own = accept?.value === null ? undefined : accept;
    if (cert === undefined) complain(key ?? own, `${(key ?? own)?.path} needs a certificate: give tls.cert as well`);
    else if (key === undefined)
      complain(cert, `${cert.path} needs its private key: give ${cert.path.replace(/cert$/, 'key')} as well`);
    else if (ca === undefined && port === 'peer') {
      const remedy = 'give tls.ca, the authority of their certificates, or tls.peer.accept: plain';
      complain(
        cert,
        `${cert.path} is for the peer port too, where replicas check each other's certificates: ${remedy}`,
      );
    } else if (ca === undefined && clients !== undefined && clients.value !== 'none') {
      complain(
        clients,
        `${clients.path} is ${show(clients.value)}: give tls.ca, the authority of the certificates of clients`,
      );
    }
  }
}

function pathOf({ origin, value }: ResolvedValue, { env, file, workingDir }: Places): ReturnType<typeof directoryPath> {
  const directory = origin.kind === 'file' && file !== null ? dirname(file) : '.';
  return directoryPath(value as string, resolve(workingDir, directory), env);
}

/** Builds the TLS configuration from validated values; undefined if no port is encrypted. */
export function buildTls(values: ResolvedValues, places: Places): TlsConfig | undefined {
  const [http = null, redis = null, peer = null] = PORT_KINDS.map((port) => buildPort(values, port, places));
  return http === null && redis === null && peer === null ? undefined : { http, redis, peer };
}

function buildPort(values: ResolvedValues, port: PortKind, places: Places): TlsPortConfig | null {
  const accept = acceptedBy(values, port);
  if (accept === 'plain') return null;
  const file = (option: (typeof FILES)[number]): string | null => {
    const value = given(values, port, option);
    const path = value === undefined ? null : pathOf(value, places);
    return path === null || path.problem !== null ? null : path.path;
  };
  return {
    cert: file('cert') ?? '',
    key: file('key') ?? '',
    ca: file('ca'),
    clients: port === 'peer' ? 'required' : (given(values, port, 'clients')?.value as TlsPortConfig['clients']),
    minVersion: given(values, port, 'minVersion')?.value as TlsPortConfig['minVersion'],
    accept,
  };
}
