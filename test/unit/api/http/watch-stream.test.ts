import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { PassThrough } from 'node:stream';
import t from 'tap';
import { WatchStream } from '../../../../src/api/http/watch-stream.js';
import type { Change } from '../../../../src/kv/index.js';
import type { KeyspaceWatch } from '../../../../src/replica/watch/keyspace-watch.js';

t.test('a large event of a watch is encoded as the client takes it', async (t) => {
  const response = new PassThrough();
  const watch = { resume: () => response.end() } as unknown as KeyspaceWatch;
  const stream = new WatchStream(response as unknown as ServerResponse, 'request', watch);
  const keys = Array.from({ length: 1000 }, (_, at) => String(at).padEnd(1000, 'k'));
  stream.onChanges('7', keys.map((key) => ({ key, item: null, revision: 7 })) as unknown as Change[]);
  t.equal(stream.flush(), false);
  t.ok(response.writableLength + response.readableLength < 200_000);
  const pieces: Buffer[] = [];
  await once(
    response.on('data', (piece: Buffer) => pieces.push(piece)),
    'end',
  );
  const document = JSON.stringify({ revision: 7, changes: keys.map((key) => ({ type: 'delete', key })) });
  t.equal(Buffer.concat(pieces).toString(), `retry: 500\nid: 7\ndata: ${document}\n\n`);
});
