/** The readers and writers of a build's formats. A release records with its own, and the tests use those of this build. */
import { join } from 'node:path';
import type * as ReplyCodec from '../../../src/commands/reply-codec.js';
import type * as BatchReader from '../../../src/kv/batch-reader.js';
import type * as BatchTime from '../../../src/kv/batch-time.js';
import type * as ByteWriter from '../../../src/kv/byte-writer.js';
import type * as Records from '../../../src/kv/records.js';
import type * as Receipt from '../../../src/replica/groups/execution/receipt.js';
import type * as Request from '../../../src/replica/groups/execution/request.js';
import type * as EntryResults from '../../../src/replica/groups/ordered/entry-results.js';
import type * as Answers from '../../../src/replica/routing/forwarding/answer.js';
import type * as Forwarded from '../../../src/replica/routing/forwarding/request.js';
import type * as Pubsub from '../../../src/replica/streams/pubsub/codec.js';
import type * as StateMachine from '../../../src/state-machine/index.js';
import type * as Mark from '../../../src/storage/checkpoint/mark.js';
import type * as NodeFileSystem from '../../../src/storage/node-file-system.js';
import type * as Replay from '../../../src/storage/wal/replay.js';
import type * as UnitDecoder from '../../../src/storage/wal/unit-decoder.js';
import type * as UnitEncoder from '../../../src/storage/wal/unit-encoder.js';
import type * as Codec from '../../../src/wire/codec.js';
import type * as Handshake from '../../../src/wire/handshake.js';
import type * as Tunnel from '../../../src/wire/tunnel.js';

export interface Modules {
  readonly answers: typeof Answers;
  readonly batchReader: typeof BatchReader;
  readonly codec: typeof Codec;
  readonly fileSystem: typeof NodeFileSystem;
  readonly forwarded: typeof Forwarded;
  readonly handshake: typeof Handshake;
  readonly machine: typeof StateMachine;
  readonly mark: typeof Mark;
  readonly pubsub: typeof Pubsub;
  readonly receipt: typeof Receipt;
  readonly records: typeof Records;
  readonly replay: typeof Replay;
  readonly replies: typeof ReplyCodec;
  readonly request: typeof Request;
  readonly results: typeof EntryResults;
  readonly time: typeof BatchTime;
  readonly tunnel: typeof Tunnel;
  readonly unitDecoder: typeof UnitDecoder;
  readonly unitEncoder: typeof UnitEncoder;
  readonly writer: typeof ByteWriter;
}

const PATHS: Readonly<Record<keyof Modules, string>> = {
  answers: 'replica/routing/forwarding/answer.js',
  batchReader: 'kv/batch-reader.js',
  codec: 'wire/codec.js',
  fileSystem: 'storage/node-file-system.js',
  forwarded: 'replica/routing/forwarding/request.js',
  handshake: 'wire/handshake.js',
  machine: 'state-machine/index.js',
  mark: 'storage/checkpoint/mark.js',
  pubsub: 'replica/streams/pubsub/codec.js',
  receipt: 'replica/groups/execution/receipt.js',
  records: 'kv/records.js',
  replay: 'storage/wal/replay.js',
  replies: 'commands/reply-codec.js',
  request: 'replica/groups/execution/request.js',
  results: 'replica/groups/ordered/entry-results.js',
  time: 'kv/batch-time.js',
  tunnel: 'wire/tunnel.js',
  unitDecoder: 'storage/wal/unit-decoder.js',
  unitEncoder: 'storage/wal/unit-encoder.js',
  writer: 'kv/byte-writer.js',
};

export async function loadModules(folder: string): Promise<Modules> {
  const load = async ([name, path]: [string, string]): Promise<[string, unknown]> => [
    name,
    await import(join(folder, 'dist/src', path)),
  ];
  return Object.fromEntries(await Promise.all(Object.entries(PATHS).map(load))) as unknown as Modules;
}
