/** Pauses and observes the moves out of a group, for the snapshots of a backup (backup/FORMAT.md#moves). */
import { Buffer } from 'node:buffer';
import type { MoveActivity } from '../../../transfer/backup/format/documents.js';
import { assertDefined } from '../../../base/assert.js';
import { partitionOf } from '../../../base/hash-slot.js';
import { valueOf } from '../../../commands/arguments.js';
import { parseRecord } from '../../../kv/move-record.js';
import { LAST_MOVE, MOVE_PAUSE, PRIVATE, privateItem, privateItems, rangeOfKind } from '../../../kv/private-records.js';
import type { Item, KvReader } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { groupsOf } from '../../../replica/routing/keyspace-admin.js';
import { submitted } from '../keyspace-promises.js';
import { commandOf, type Call } from './move-side.js';

/** The longest pause, and so the longest that a backup whose client has died delays a MOVE. */
export const PAUSE_MS_MAX = 30_000;

/** Keeps new moves out of a keyspace, or out of one partition, from starting for `pauseMs`. 0 ends the pause. */
export async function pauseMoves(router: Router, keyspace: Keyspace, pauseMs: number): Promise<void> {
  const whole = router.keyspaces.find((each) => groupsOf(each).includes(keyspace)) ?? keyspace;
  const [groups, hashSeed] = [groupsOf(whole), router.configOf(whole.name)?.hashSeed];
  const untilMs = String(Math.ceil(router.nowMs()) + pauseMs);
  const writes = groupsOf(keyspace).map((group) => {
    const partition = groups.indexOf(group);
    let tag = 0;
    while (partitionOf(String(tag), groups.length, hashSeed) !== partition) tag++;
    const name = `${MOVE_PAUSE}{${tag}}`;
    const call: Call = pauseMs === 0 ? ['private.del', name] : ['private.store', name, '1', untilMs];
    return submitted(whole, commandOf([call]), { ignoresBound: true });
  });
  await Promise.all(writes);
}

function textOf(item: Item): string {
  return Buffer.from(valueOf(item)).toString();
}

/** Reads the moves out of one local group of `keyspace`. */
export function moveActivityOf(reader: KvReader, keyspace: string): Omit<MoveActivity, 'partitions'> {
  const elements = assertDefined(reader.elementsOf?.(''), 'the group is local');
  const destinations = new Set<string>();
  for (const [, item] of privateItems(elements, rangeOfKind(PRIVATE.move))) {
    const parsed = parseRecord(textOf(item));
    if (parsed?.move.from === keyspace && parsed.state !== 'refused') destinations.add(parsed.move.to);
  }
  const last = privateItem(elements, LAST_MOVE);
  return { last_move: last === null ? 0 : Number(textOf(last)), moving_to: [...destinations] };
}
