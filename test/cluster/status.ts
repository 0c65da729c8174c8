import type * as client from '../../src/client/status.js';
import { PATIENCE_MS } from '../fixtures/until.js';

interface Link extends client.LinkStatus {
  readonly reconnects: number;
  readonly closed_by: Readonly<Record<string, number>>;
}

export interface MembershipStatus {
  readonly committed: boolean;
  readonly joint: boolean;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly removed: readonly string[];
}

interface MemberStatus extends client.KeyspaceStatus {
  readonly role: string;
  readonly term: number;
  /** Replaces the term in a semisync keyspace. */
  readonly epoch?: number;
  readonly commit_index: number;
  readonly membership: MembershipStatus;
}

/** GET /status, with the fields of a raft keyspace that tests read. */
export interface Status extends client.Status {
  readonly keyspaces: readonly MemberStatus[];
  readonly links: readonly Link[];
}

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** Empty when the text is no JSON. */
  readonly body: Readonly<Record<string, unknown>>;
  readonly tookMs: number;
}

/** Sends one request with a JSON body, and follows no redirect. */
export async function ask(
  url: string,
  method = 'GET',
  json?: unknown,
  headers: object = {},
  timeoutMs = 2 * PATIENCE_MS,
): Promise<Answer> {
  const startMs = performance.now();
  const response = await fetch(url, {
    method,
    redirect: 'manual',
    signal: AbortSignal.timeout(timeoutMs),
    headers: { ...(json !== undefined && { 'Content-Type': 'application/json' }), ...headers },
    ...(json !== undefined && { body: JSON.stringify(json) }),
  });
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.includes('json') === true;
  const body = isJson ? (JSON.parse(text) as Answer['body']) : {};
  return { status: response.status, headers: response.headers, text, body, tookMs: performance.now() - startMs };
}

/** A replica that takes longer for its status counts as unreachable. */
const STATUS_MS = 15_000;

export async function statusOf(http: string): Promise<Status> {
  const { body, status, text } = await ask(`${http}/status`, 'GET', undefined, {}, STATUS_MS);
  if (status !== 200) throw new Error(text);
  return body as Status;
}
