import { asCommand, BatchReader } from '../../../kv/batch-reader.js';
import type { Command } from '../../../kv/types.js';
import { UnderRepair } from '../../damage-errors.js';
import type { WriteBatch } from '../../groups/common/pending.js';
import { restoreSources } from '../../groups/execution/request.js';
import { MergeRequest } from '../../groups/leaderless/merge-queue.js';
import type { Keyspace } from '../../router.js';

/** Submits the unanswered commands of a batch, none of which has had an effect, to `target`. */
export function resubmit(batch: WriteBatch, target: Pick<Keyspace, 'can' | 'submit'>): void {
  const { answered, levels, tokens, waiters } = batch;
  if (waiters.length > 0 && waiters.every((each) => each instanceof MergeRequest))
    return resubmitRequests(waiters, target);
  for (const [at, command] of commandsOf(batch).entries()) {
    const [waiter, token = 0] = [waiters[at], tokens[at]];
    if (at < answered || waiter === undefined) continue;
    if (waiter.needsMember === true) waiter.onError(token, new UnderRepair());
    else target.submit(command, waiter, token, target.can.order ? undefined : { level: levels?.[at] ?? 'one' });
  }
  batch.reads?.fail(new UnderRepair());
}

/** As `resubmit`, for writes of a merging group. They run anew, since effects are valid only at their origin. */
export function resubmitRequests(requests: readonly MergeRequest[], target: Pick<Keyspace, 'submit'>): void {
  for (const { command, level, token, waiter } of requests) {
    if (waiter.needsMember === true) waiter.onError(token, new UnderRepair());
    else target.submit(command, waiter, token, { level });
  }
  for (const [waiter, token] of requests.flatMap(({ reads }) => reads ?? [])) waiter.onError(token, new UnderRepair());
}

function commandsOf({ payload }: WriteBatch): readonly Command[] {
  const reader = new BatchReader(payload);
  const sources = new Map<string, Uint8Array>();
  const commands: Command[] = [];
  while (reader.next() !== 'end') {
    const command = asCommand(reader.decode());
    restoreSources(command.calls, sources);
    commands.push(command);
  }
  return commands;
}
