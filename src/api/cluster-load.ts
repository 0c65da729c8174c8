/** Joins the replicas' load reports into the view of the whole cluster. */
import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from '../base/errors/error.js';
import {
  CAUSE_NAMES,
  CAUSES,
  PHASE_NAMES,
  type Cause,
  type Load,
  type LoadView,
  type Measure,
  type SlowRequest,
} from '../base/load-view.js';
import { visible } from '../base/visible.js';
import { addTo, heaviest, noLoad, slownessOf, type Report, type Sums } from '../replica/load/tally.js';
import type { Router } from '../replica/router.js';

export interface LoadQuery {
  readonly seconds: number;
  readonly by: Measure;
  readonly limit: number;
}

export type ReplicaReport = Report & { readonly replica: string };

/** A byte sequence with the shape of a UTF-8 character, or else one byte beyond ASCII. */
const NOT_ASCII = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;

/** A byte string as text without control characters. Those, backslashes and invalid UTF-8 are escaped. */
export function escapedText(bytes: string): string {
  const text = bytes.replaceAll('\\', '\\\\').replaceAll(NOT_ASCII, (found) => {
    const character = Buffer.from(found, 'latin1');
    return isUtf8(character) ? character.toString() : character.toString('hex').replaceAll(/../g, '\\x$&');
  });
  return visible(text);
}

export function totalOf(loads: readonly Load[]): Load {
  const sums = noLoad();
  for (const load of loads) addTo(sums, load.time_ms, load.requests, load.bytes);
  return sums;
}

export type JoinedRow = readonly [id: string, load: Sums, replicas: string[]];

/** Adds up one table of all reports. `idOf` may give several rows one id. */
export function joined(
  reports: readonly ReplicaReport[],
  cause: Cause,
  idOf = (id: string): string => id,
): readonly JoinedRow[] {
  const rows = new Map<string, JoinedRow>();
  for (const { replica, tables } of reports) {
    for (const [own, load] of tables[cause]) {
      const id = idOf(own);
      const row = rows.get(id) ?? [id, noLoad(), []];
      rows.set(id, row);
      addTo(row[1], load.time_ms, load.requests, load.bytes);
      row[2].push(replica);
    }
  }
  return [...rows.values()];
}

function toMicroseconds(milliseconds: number): number {
  return Math.round(milliseconds * 1000) / 1000;
}

function rounded({ bytes, requests, time_ms: timeMs }: Load): Load {
  return { time_ms: toMicroseconds(timeMs), requests: Math.round(requests), bytes: Math.round(bytes) };
}

function shownRow(cause: Cause, [id, load, replicas]: JoinedRow): object {
  const cells = id.split('\n');
  cells.push(cells.splice(CAUSES[cause].length - 1).join('\n'));
  const names = CAUSES[cause].map((column, at) => [column, escapedText(cells[at] ?? '')] as const);
  return { ...Object.fromEntries(names), ...rounded(load), replicas };
}

function shownRequest(request: SlowRequest): SlowRequest {
  const times = [...PHASE_NAMES, 'total_ms', 'unread_ms'] as const;
  return {
    ...request,
    ...Object.fromEntries(times.map((field) => [field, toMicroseconds(request[field])])),
    name: escapedText(request.name),
    key: request.key === null ? null : escapedText(request.key),
  };
}

/** Has every replica count its clients' requests for some seconds. Rejects with `busy` if none does. */
export async function sampleCluster(router: Router, { by, limit, seconds }: LoadQuery): Promise<LoadView> {
  const { results, unconfirmed } = await router.clientOrders.runEverywhere({ kind: 'sample', ms: seconds * 1000 });
  // An empty view would look like an idle cluster, and its viewer would ask again at once.
  if (results.length === 0) {
    const reasons = unconfirmed.map(({ replica, why }) => `${replica} (${why})`);
    throw new KvorumError('busy', `No replica takes a sample: ${reasons.join(', ')}`);
  }
  const reports = results
    .map((result) => JSON.parse(result) as ReplicaReport)
    .sort((one, other) => one.replica.localeCompare(other.replica));
  const tables = CAUSE_NAMES.map((cause) => [
    cause,
    heaviest(joined(reports, cause), by, limit).map((row) => shownRow(cause, row)),
  ]);
  return {
    seconds,
    until_ms: Math.round(router.nowMs()),
    total: rounded(totalOf(reports.map(({ total }) => total))),
    replicas: reports.map(({ replica, total }) => ({ replica, ...rounded(total) })),
    unanswered: unconfirmed.map(({ replica, why }) => ({ replica, reason: why })),
    ...(Object.fromEntries(tables) as Pick<LoadView, Cause>),
    slowest: reports
      .flatMap(({ replica, slowest }) => slowest.map((request) => ({ ...request, replica })))
      .sort((one, other) => slownessOf(other) - slownessOf(one))
      .slice(0, limit)
      .map(shownRequest),
  };
}
