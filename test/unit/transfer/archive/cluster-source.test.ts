import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { encodePage } from '../../../../src/api/archive-frames.js';
import {
  DELETION_RECORD,
  type ArchiveSource,
  type LogPage,
  type Report,
} from '../../../../src/transfer/archive/source.js';
import { clusterSource } from '../../../../src/transfer/archive/cluster/cluster-source.js';
import { KvorumClient } from '../../../../src/client/client.js';
import { IDS, Nodes } from '../../../fixtures/nodes.js';
import { retryUntil, until } from '../../../fixtures/until.js';

const REPORT: Report = {
  target: '/srv/ä',
  writer: 'a',
  reports: 0,
  restorableToMs: null,
  trouble: null,
  isLast: false,
};
const CURSOR = { group: 'default/0', index: 1, term: 1, termId: 2 };
const PAGE: LogPage = {
  batches: [{ timeMs: 7, payload: Buffer.from('abc') }],
  cursor: CURSOR,
  completeMs: 9,
  nowMs: 10,
  groupMs: 10,
  revision: 1,
};

function clientOf(t: Test, nodes: readonly string[]): KvorumClient {
  const client = new KvorumClient({ nodes: [...nodes] });
  t.teardown(() => client.close());
  return client;
}

/** A source over servers that stand in for replicas. */
async function sourceOver(t: Test, ...listeners: readonly RequestListener[]): Promise<ArchiveSource> {
  const bases = listeners.map(async (listener) => {
    const server = createServer(listener).listen(0, '127.0.0.1');
    t.teardown(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  return clusterSource(clientOf(t, await Promise.all(bases)));
}

function answering(body: Buffer | string, status = 200): RequestListener {
  return (_request, response) => void response.writeHead(status).end(body);
}

function textOf(page: LogPage | string): string {
  return typeof page === 'string' ? page : Buffer.concat(page.batches.map(({ payload }) => payload)).toString();
}

t.test('an archiver follows real replicas, and the cluster tells when it falls behind', async (t) => {
  const keyspaces = { default: {}, pair: { engine: 'semisync' }, loose: { engine: 'lww' } };
  const nodes = await Nodes.create(t, { keyspaces });
  await nodes.start(...IDS);
  const bases = IDS.toReversed().map((id) => String(nodes.node(id).endpoints.http).replace(/^(http:\/\/)?/, 'http://'));
  const client = clientOf(t, bases);
  const source = clusterSource(client);
  const catalog = await retryUntil('the feature level', () => source.catalog());
  t.hasStrict(catalog, { cluster: 'nodes', librariesRevision: 0 });
  t.strictSame([typeof catalog.historyId, await source.libraries()], ['string', []]);
  const snapshot = await source.openSnapshot('default');
  let bytes = 0;
  for await (const chunk of snapshot.chunks) bytes += chunk.length;
  t.ok(bytes > 0);
  const ofFollower = await clusterSource(clientOf(t, bases.slice(0, 1))).openSnapshot('pair');
  ofFollower.close();
  t.equal(ofFollower.place.engine, 'semisync');
  const loose = await source.openSnapshot('loose');
  loose.close();
  using looseClient = new KvorumClient({ nodes: bases, keyspace: 'loose' });
  await looseClient.put('like', 'x');
  const liked = await until('the delta', async () => {
    const page = (await source.readLog('loose', loose.cursor, ['n2'])) as LogPage;
    return page.batches.length > 0 && page;
  });
  t.strictSame([liked.cursor.index, liked.unheard, textOf(liked).includes('like')], [1, [], true]);
  t.strictSame(((await source.readLog('loose', liked.cursor)) as LogPage).batches, []);

  const deleteRange = async (): Promise<readonly [number, string]> => {
    await client.put('user:1', 'x');
    const before = (await source.readLog('default', snapshot.cursor)) as LogPage;
    const response = await fetch(`${bases[0]}/range?prefix=user:`, { method: 'DELETE' });
    t.strictSame(await response.json(), { deleted: 1, complete: true, next_cursor: null });
    const page = (await source.readLog('default', before.cursor)) as LogPage;
    return [page.revision - before.revision, textOf(page)];
  };
  const [revisions, unmarked] = await deleteRange();
  t.notOk(unmarked.includes(DELETION_RECORD));
  t.strictSame(await source.report(REPORT), { kind: 'granted', reports: 1 });
  const [markedRevisions, marked] = await deleteRange();
  t.matchStrict(marked, /group:range-deletion.*\{"prefix":"user:"\}.*user:1/s);
  t.equal(markedRevisions, revisions);

  t.strictSame(
    (await client.status()).warnings?.filter(({ name }) => name === 'archive_behind'),
    [],
  );
  await source.report({ ...REPORT, restorableToMs: 1000, trouble: 'full\u001b[2J', isLast: true });
  const { archives, warnings } = await client.status();
  t.hasStrict(archives[0], { target: '/srv/ä', restorable_to_ms: 1000, is_running: false });
  t.matchStrict(
    warnings.find(({ name }) => name === 'archive_behind')?.detail,
    /^\/srv\/ä restores the cluster only up to 1970-01-01T00:00:01.000Z\. The archiver's last error: full[ -~]+ä[ -~]+`kvorum archive forget '\/srv\/ä'`$/,
  );
  t.matchStrict(await (await fetch(`${bases[0]}/metrics`)).text(), /^kvorum_archive_lag_seconds\{.*\/srv\/ä.* \d{10}/m);
  t.strictSame([await client.forgetArchive('/srv/ä'), (await client.status()).archives], [true, []]);

  await nodes.stop('n3');
  t.matchStrict(textOf(await retryUntil('a page', () => source.readLog('default', snapshot.cursor))), /user:1/);
});

t.test('a page comes from the next replica if one hangs, has compacted it, or breaks off', async (t) => {
  const [whole, compacted] = [encodePage(PAGE), answering(encodePage('compacted'))];
  const damaged = Buffer.from(whole.toString('latin1').replace('abc', 'abd'), 'latin1');
  const faulty = [() => undefined, compacted, answering(whole.subarray(0, -9)), answering(damaged)];
  t.strictSame(await (await sourceOver(t, ...faulty, answering(whole))).readLog('default', CURSOR), PAGE);
  t.equal(await (await sourceOver(t, compacted, compacted)).readLog('default', CURSOR), 'compacted');
  const [replaced, dropped] = [answering(encodePage('replaced')), answering(encodePage('dropped'))];
  t.equal(await (await sourceOver(t, replaced, dropped, replaced)).readLog('default', CURSOR), 'dropped');
  t.strictSame(await (await sourceOver(t, dropped, replaced, answering(whole))).readLog('default', CURSOR), PAGE);
  await t.rejects((await sourceOver(t, answering(damaged))).readLog('default', CURSOR), { code: /^cannot_connect$/ });
});
