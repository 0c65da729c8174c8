// Asks the servers under load for their CPU time and their flushes. A server that does not tell fails no measurement.

import { Buffer } from 'node:buffer';
import { connect } from 'node:net';
import { systemScheduler } from '../../base/scheduler.js';
import { HttpCaller, type TlsOptions } from '../../client/http.js';
import { authorizationOf } from '../../client/users.js';
import { credentialsOfRun } from './credentials.js';
import { authRequests, request } from './lanes/resp.js';
import { connectSecurely } from './lanes/socket-lane.js';
import type { ServerClock } from './meter.js';
import type { Endpoint } from './settings.js';

const TIMEOUT_MS = 2000;
/** Limit on the text read from a server. The two sections of INFO have about a kilobyte. */
const INFO_CHARS_MAX = 64 * 1024;

/** A server's process, as INFO describes it. */
export interface ServerProcess {
  readonly pid: number;
  readonly userUs: number;
  readonly totalUs: number;
  readonly isLocal: boolean;
}

type Ask = (endpoint: Endpoint) => Promise<ServerProcess | null>;

/** The clock of the processes that answer INFO at these Redis addresses. Replicas in one process count once. */
export async function infoClock(endpoints: readonly Endpoint[], ask: Ask = askInfo): Promise<ServerClock> {
  const answers = await Promise.all(endpoints.map(ask));
  const distinct: { readonly endpoint: Endpoint; readonly pid: number }[] = [];
  for (const [at, endpoint] of endpoints.entries()) {
    const pid = answers[at]?.pid;
    if (pid === undefined) continue;
    let isKnown = false;
    for (const other of distinct) isKnown ||= other.pid === pid && (await shareProcess(other.endpoint, endpoint, ask));
    if (!isKnown) distinct.push({ endpoint, pid });
  }
  return async () => {
    const found = (await Promise.all(distinct.map(({ endpoint }) => ask(endpoint)))).filter((each) => each !== null);
    if (found.length === 0 || found.length < distinct.length) return null;
    return {
      totalUs: found.reduce((sum, { totalUs }) => sum + totalUs, 0),
      localUserUs: found.reduce((sum, { isLocal, userUs }) => sum + (isLocal ? userUs : 0), 0),
    };
  };
}

/** Containers share process ids. Within one process, the CPU time at one address lies between two readings at the other. */
async function shareProcess(one: Endpoint, other: Endpoint, ask: Ask): Promise<boolean> {
  const [before, between, after] = [await ask(one), await ask(other), await ask(one)];
  if (before === null || between === null || after === null) return true;
  return before.totalUs <= between.totalUs && between.totalUs <= after.totalUs;
}

function askInfo(endpoint: Endpoint): Promise<ServerProcess | null> {
  const { host, port, tls } = endpoint;
  return new Promise((resolve) => {
    const socket = tls === undefined ? connect({ host, port }) : connectSecurely(host, port, tls);
    const end = (found: ServerProcess | null): void => {
      cancel();
      socket.destroy();
      resolve(found);
    };
    const cancel = systemScheduler.after(TIMEOUT_MS, () => end(null));
    let text = '';
    socket.on('error', () => end(null)).on('close', () => end(null));
    socket.on('data', (chunk: Buffer) => {
      text += chunk.toString('latin1');
      const field = (name: string): number => Number(new RegExp(`^${name}:([\\d.]+)\r`, 'm').exec(text)?.[1]);
      const [pid, userUs, systemUs] = [field('process_id'), 1e6 * field('used_cpu_user'), 1e6 * field('used_cpu_sys')];
      const { localAddress, remoteAddress = '' } = socket;
      const isLocal = remoteAddress === localAddress || remoteAddress.startsWith('127.');
      if (!Number.isNaN(pid + userUs + systemUs)) end({ pid, userUs, totalUs: userUs + systemUs, isLocal });
      else if (/^(-|\$-1)/m.test(text) || text.length > INFO_CHARS_MAX) end(null);
    });
    socket.write(
      Buffer.concat([...authRequests(credentialsOfRun()), request('INFO', 'server'), request('INFO', 'cpu')]),
    );
  });
}

/** False if a replica at one of these HTTP addresses holds the keyspace and has written no checkpoint of it yet. */
export async function hasFlushed(nodes: readonly string[], tls: TlsOptions | null, keyspace: string): Promise<boolean> {
  const pages = await Promise.all(nodes.map((node) => metricsOf(node, tls)));
  return !pages.some((page) => awaitsFlush(page, keyspace));
}

export function awaitsFlush(metrics: string, keyspace: string): boolean {
  const counters = metrics.matchAll(/^kvorum_checkpoints_total\{(.*)\} 0$/gm);
  return [...counters].some(
    ([, labels = '']) => labels.includes(`keyspace="${keyspace}"`) && labels.includes('result="ok"'),
  );
}

async function metricsOf(node: string, tls: TlsOptions | null): Promise<string> {
  const caller = new HttpCaller(node, TIMEOUT_MS, tls ?? {});
  const authorization = authorizationOf(credentialsOfRun());
  try {
    const headers = authorization === null ? {} : { authorization };
    return (await caller.send({ method: 'GET', path: '/metrics', headers, body: null })).body.toString('utf8');
  } catch {
    return '';
  } finally {
    caller.close();
  }
}
