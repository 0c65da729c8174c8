import { setTimeout as sleep } from 'node:timers/promises';
import { keyspaceOf, type Client } from '../client.js';
import { Refusal } from '../replies.js';
import { readOf } from '../requests.js';
import { checkRightsKept } from '../rights.js';
import { readAs } from '../semisync.js';
import { ownPartitions } from '../shards.js';
import type { CommandFacts, LaterCommand } from './command.js';

/** Between two looks at whether the keys are counted. */
const LOOK_MS = 10;

/** DBSIZE some moments after a start: others are answered until the replica has counted its keys. */
export function sizeWhenCounted(facts: CommandFacts): (client: Client) => LaterCommand | null {
  return (client) => {
    const keyspace = keyspaceOf(client);
    if (keyspace.status().isCounting !== true) return null;
    const run: LaterCommand['run'] = async () => {
      while (keyspace.status().isCounting === true) await sleep(LOOK_MS);
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      const size = await readOf(
        keyspace,
        consistency,
        ownPartitions(client.server, keyspace) ?? {},
        (reader) => reader.size,
      );
      checkRightsKept(client);
      return (out) => out.integer(size);
    };
    return { ...facts, kind: 'later', run };
  };
}
