/**
 * The key of a SCAN cursor that another replica has returned, so that a scan through a load balancer goes on. The question
 * is a read of no group, which a replica of 0.10 refuses like any such read.
 */
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import { stringOf } from '../../../commands/arguments.js';
import { scanCursors } from '../../../commands/scan-cursors.js';
import type { CallRequest, CommandResult, KeyString } from '../../../kv/types.js';
import { askPeer, type Asker } from './peer-question.js';

/** The argument of this call is the cursor in decimal. */
export const CURSOR_CALL = 'scan-cursor';

export function answerCursor({ args }: CallRequest): CommandResult {
  const cursor = Number(stringOf(args[0]));
  const key = scanCursors.find(cursor);
  scanCursors.pass(cursor);
  const replies = [key === undefined ? null : latin1ToBytes(key)];
  return { revision: 0 as Revision, operations: [], error: null, duplicate: false, replies };
}

/** Resolves as soon as a peer knows the cursor; to undefined if none does. */
export function askForCursor(
  forwarder: Asker,
  peers: readonly ReplicaId[],
  cursor: number,
): Promise<KeyString | undefined> {
  return new Promise((resolve, reject) => {
    const answers = peers.map(async (peer) => {
      const key = (await askPeer(forwarder, peer, CURSOR_CALL, [String(cursor)]))?.[0];
      if (key instanceof Uint8Array) resolve(stringOf(key));
    });
    Promise.all(answers).then(() => resolve(undefined), reject);
  });
}
