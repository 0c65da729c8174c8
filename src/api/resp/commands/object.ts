// OBJECT as a plain request. Unlike its definition in src/commands, it knows the settings, and the uses of a key at every replica.

import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import type { Arguments } from '../../../commands/definition.js';
import { readCall } from '../../../commands/read.js';
import { callNamed, keysOf } from '../../../commands/table.js';
import type { Reply } from '../../../commands/types.js';
import { withoutUses } from '../../../kv/eviction/no-touch.js';
import { useHashOf } from '../../../kv/eviction/use-sketch.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import { keyspaceOf, type Client } from '../client.js';
import { readOf } from '../keyspace-promises.js';
import { Refusal } from '../replies.js';
import { writeReply } from '../reply-writer.js';
import type { Request } from '../request.js';
import { checkRightsKept } from '../rights.js';
import { readAs } from '../semisync.js';
import type { Settings } from '../settings.js';
import { readCommand, type Answer, type LaterCommand, type RespCommand } from './command.js';

const OBJECT_CALL = callNamed('object');

/** Runs OBJECT as a plain request, whose ENCODING follows the settings of this replica. */
function readObject(reader: KvReader, args: Arguments, settings: Settings): Reply {
  const item = args.length === 2 && wordOf(args[0]) === 'encoding' ? reader.get(stringOf(args[1]), true) : null;
  if (item === null) return readCall(reader, OBJECT_CALL, args);
  return item === undefined ? null : latin1ToBytes(settings.encodingOf(reader, stringOf(args[1]), item));
}

/** The shortest idle time among the replicas. With the local one alone, a cleanup job would delete keys that clients of other replicas use. */
async function idleTimeOf(client: Client, key: KeyString): Promise<Answer> {
  const { account, readOnly, server } = client;
  const keyspace = keyspaceOf(client);
  const consistency = readAs({ keyspace, readOnly, server });
  if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
  const hash = useHashOf(key);
  const options = { ...client.sessionIn(keyspace)?.request().options, keys: [key], noTouch: true as const };
  const [exists, elsewhere] = await Promise.all([
    readOf(keyspace, consistency, options, (reader) => withoutUses(() => reader.has(key))),
    server.router.peerIdleSeconds(keyspace.name, hash),
  ]);
  checkRightsKept(client);
  return (out) => (exists ? out.integer(Math.min(account.recency.idleSeconds(hash), elsewhere)) : out.nil());
}

function withPeers(client: Client, request: Request): LaterCommand | null {
  if (request.count !== 3 || !request.is(1, 'idletime')) return null;
  const key = request.byteString(2);
  // Reads of other replicas could overtake each other.
  const { isRemote, partitions } = keyspaceOf(client);
  const overlaps = partitions === undefined && isRemote !== true;
  return { ...OBJECT_CALL, kind: 'later', overlaps, run: () => idleTimeOf(client, key) };
}

export const OBJECT: RespCommand = readCommand<readonly [Arguments, Settings], Reply>({
  ...OBJECT_CALL,
  kind: 'read',
  inSteps: withPeers,
  prepare: (request, { server }) => [request.copyArguments(), server.settings],
  keysIn: ([args]) => keysOf(OBJECT_CALL, args),
  look: (reader, [args, settings]) => readObject(reader, args, settings),
  answer: writeReply,
});
