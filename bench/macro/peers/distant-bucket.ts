import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { DirectoryTarget } from '../../../src/transfer/archive/targets/directory-target.js';

export interface DistantBucket {
  readonly address: string;
  /** The variables with which a command reaches the bucket. */
  readonly env: Readonly<Record<string, string>>;
  readonly requests: () => number;
  close(): void;
}

/** Serves the archive in a directory as a read-only bucket. A request takes half the round trip to arrive, and its answer the other half. */
export async function startDistantBucket(directory: string, roundTripMs: number): Promise<DistantBucket> {
  const archive = new DirectoryTarget(directory);
  const answerTo = async ({ pathname, searchParams }: URL): Promise<Uint8Array | string | null> => {
    const folder = searchParams.get('prefix');
    if (folder === null) return await archive.get(pathname.slice('/bucket/'.length));
    let rows = '';
    for await (const { bytes, name } of archive.list(folder))
      rows += `<Contents><Key>${name}</Key><Size>${bytes}</Size></Contents>`;
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${rows}</ListBucketResult>`;
  };
  let requests = 0;
  const server = createServer(async ({ url = '' }, response) => {
    requests++;
    await sleep(roundTripMs / 2);
    const body = await answerTo(new URL(url, 'http://bucket'));
    await sleep(roundTripMs / 2);
    response.writeHead(body === null ? 404 : 200).end(body ?? '<Error><Code>NoSuchKey</Code></Error>');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const env = {
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_REGION: 'us-east-1',
    no_proxy: '*',
  };
  return { address: 's3://bucket', env, requests: () => requests, close: () => server.close().closeAllConnections() };
}
