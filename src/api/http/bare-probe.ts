/**
 * Health probes without a client certificate, which the kubelet cannot present. Such a connection never reaches the HTTP
 * parser or a route, and learns only the status: the details of checks name replicas, keyspaces and paths.
 */
import type { Socket } from 'node:net';
import { clearTimeout, setTimeout } from '../../base/timers.js';
import { allOk, type Check } from '../../observe/health.js';

/** The wait for the first bytes of a connection, after which it is no probe. */
const FIRST_BYTES_MS = 2000;
const REQUEST_LINE = /^(GET|HEAD) \/(livez|readyz)(?:\?(\S{0,200}))? HTTP\/1\.[01]\r\n/;

export interface ProbedChecks {
  readonly departure: { onProbe(): void };
  liveness(): readonly Check[];
  readiness(keyspaces?: readonly string[]): readonly Check[];
}

/** Passes on the first bytes of a connection without consuming them; the text is empty if the client sends none. */
export function peekRequest(socket: Socket, then: (request: string) => void): void {
  const onFirst = (): void => {
    clearTimeout(timer);
    socket.off('readable', onFirst);
    const head = socket.read() as Buffer | null;
    if (head !== null) socket.unshift(head);
    then(head?.toString('latin1') ?? '');
  };
  const timer = setTimeout(onFirst, FIRST_BYTES_MS).unref();
  socket.on('error', () => socket.destroy()).on('readable', onFirst);
}

/** The response to a probe; null for any other request. */
export function bareProbeResponse(request: string, checks: ProbedChecks): string | null {
  const [, method = '', endpoint, query] = REQUEST_LINE.exec(request) ?? [];
  if (endpoint === undefined) return null;
  if (endpoint === 'readyz') checks.departure.onProbe();
  const parameters = new URLSearchParams(query);
  const excluded = parameters.get('exclude')?.split(',') ?? [];
  const all = endpoint === 'livez' ? checks.liveness() : checks.readiness(parameters.get('keyspace')?.split(','));
  const isOk = allOk(all.filter(({ name }) => !excluded.includes(name)));
  return textResponse(method, isOk, isOk ? 'ok' : 'failed');
}

/** The last response of a connection, with an ASCII `body`. */
export function textResponse(method: string, isOk: boolean, body: string): string {
  const headers = `content-type: text/plain; charset=utf-8\r\ncontent-length: ${body.length}\r\nconnection: close`;
  return `HTTP/1.1 ${isOk ? '200 OK' : '503 Service Unavailable'}\r\n${headers}\r\n\r\n${method === 'HEAD' ? '' : body}`;
}
