import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { assertDefined } from '../../src/base/assert.js';
import { systemScheduler } from '../../src/base/scheduler.js';
import { PREFIX, decodeMeta, encodeItem, encodeMeta } from '../../src/kv/records.js';
import type { Item } from '../../src/kv/types.js';
import { KEY_BYTES, writeKey } from '../../src/lab/workload/lanes/protocol.js';
import { nodeFileSystem } from '../../src/storage/node-file-system.js';
import { RunHost, RunStore } from '../../src/storage/runs/index.js';

/** Keys of one write, which holds them in memory. */
const KEYS_PER_WRITE = 200_000;

function groupFolder(directory: string): string {
  const folder = join(directory, 'checkpoint');
  const name = existsSync(folder) ? readdirSync(folder).find((group) => group.startsWith('default')) : undefined;
  return join(folder, name ?? 'default');
}

export function hasCheckpoint(directory: string): boolean {
  return nodeFileSystem.existsSync(join(groupFolder(directory), 'MANIFEST'));
}

/**
 * Puts keys number `from` to `to` into the checkpoint of a stopped replica of a `raft` or `semisync` keyspace, as its state machine would:
 * tens of millions of keys are there in a minute. The replica must have a checkpoint, and none of these keys.
 */
export async function addKeys(directory: string, from: number, to: number, valueBytes: number): Promise<void> {
  const host = new RunHost({ fs: nodeFileSystem, scheduler: systemScheduler, jobs: 'thread' });
  const store = new RunStore(host, groupFolder(directory));
  const value = new Uint8Array(valueBytes).fill(0x76);
  for (let at = from; at < to; at += KEYS_PER_WRITE) {
    const end = Math.min(to, at + KEYS_PER_WRITE);
    const mark = assertDefined(store.mark, 'the replica has a checkpoint');
    const meta = decodeMeta(mark.meta);
    const { revision } = meta;
    const item: Item = {
      source: value,
      start: 0,
      end: valueBytes,
      createRevision: revision,
      modRevision: revision,
      version: 1,
    };
    await store.write(
      { ...mark, meta: encodeMeta({ ...meta, size: meta.size + end - at }) },
      records(at, end, encodeItem(item)),
    );
  }
  await store.compacted();
  await store.close();
  await host.close();
}

function* records(from: number, to: number, record: Uint8Array): Generator<readonly [string, Uint8Array]> {
  const key = Buffer.alloc(KEY_BYTES);
  for (let number = from; number < to; number++) {
    writeKey(key, 0, number);
    yield [PREFIX.data + key.toString('latin1'), record];
  }
}
