/**
 * Serves the data commands of src/commands over the Redis protocol. A read runs on the keyspace's reader. A write is
 * logged as a call, or as operations if its definition has such a form (see `planWrite`).
 */
import { systemClock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Arguments, CallSpec, OperationContext } from '../../../commands/definition.js';
import { LIGHT } from '../../../commands/light.js';
import type { RangeReply } from '../../../commands/range-reply.js';
import { readForEncoding } from '../../../commands/read.js';
import { isError, WRONG_TYPE } from '../../../commands/replies.js';
import { callNamed, COLLECTIONS_LEVEL, keysOf, sizeError, type SizeLimits } from '../../../commands/table.js';
import type { Reply } from '../../../commands/types.js';
import type { CallRequest, Calls, CommandResult, Item } from '../../../kv/types.js';
import { runsCalls } from '../../../replica/capabilities.js';
import type { Keyspace } from '../../../replica/router.js';
import { SUPPORTED_LEVEL } from '../../../state-machine/supported-level.js';
import { collectionPartitions, partitionCount } from '../../call-checks.js';
import { orderNeededBy } from '../../leaderless.js';
import { keyspaceOf, levelOf, type Client } from '../client.js';
import { Refusal } from '../replies.js';
import { writeReply, type ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { availabilityOf } from './availability.js';
import { readCommand, type AnyReadCommand, type RespCommand, type WriteCommand, type WritePlan } from './command.js';

export function callsOf(list: readonly CallRequest[], { keyBytes, valueBytes }: SizeLimits): Calls {
  return { list, keyBytes, valueBytes };
}

const NO_OPERATIONS: WritePlan['operations'] = [];

export function answerCall(out: ReplyWriter, { replies }: CommandResult): void {
  writeReply(out, replies?.[0] ?? null);
}

class KeyspaceContext implements OperationContext {
  readonly hasLeader: boolean;
  readonly #leaderless: Keyspace['leaderless'];

  constructor({ leaderless }: Keyspace) {
    this.hasLeader = leaderless === null;
    this.#leaderless = leaderless;
  }

  get awaitsClocks(): boolean {
    return this.#leaderless?.awaitsClocks?.() === true;
  }

  get nowMs(): number {
    return Math.round(this.#leaderless?.expiryMs(0) ?? systemClock.wallMs());
  }
}

function planWrite(spec: CallSpec, request: Request, keyspace: Keyspace): WritePlan | Refusal {
  const { limits, partitions } = keyspace;
  const hasCalls = runsCalls(keyspace);
  const args = request.shortLivedArguments();
  const oversized = sizeError(spec, args, limits, SUPPORTED_LEVEL);
  if (oversized !== null) return Refusal.of(oversized);
  request.onProgress();
  // Operations take several times the heap of their arguments, and no command has room for this many.
  const isTooWide = spec.toOperations !== undefined && request.count > LIMITS.unmeteredArguments;
  const form =
    request.count > LIMITS.unmeteredArguments
      ? null
      : (spec.toOperations?.(args, new KeyspaceContext(keyspace)) ?? null);
  if (isError(form)) return Refusal.ofReply(form);
  const returnsOldValue = spec.returnsOldValue?.(args) === true;
  const oldValueKey = returnsOldValue ? request.byteString(1) : undefined;
  if (form !== null && form.operations.length <= LIMITS.batchOperations) {
    const answer: WritePlan['answer'] = (out, result) => writeReply(out, form.reply(result.operations));
    return { operations: form.operations, oldValueKey, answer };
  }
  // Only a call can change more keys than a command has operations, and a call cannot be split across partitions.
  if ((form !== null || isTooWide) && (!hasCalls || partitions !== undefined)) {
    const keys = keysOf(spec, args, request.onProgress);
    if (!hasCalls || partitionCount(keyspace, keys, request.onProgress) > 1) {
      const where = hasCalls ? 'across partitions' : 'without a leader';
      const detail = `The command changes ${keys.length} keys, the limit is ${LIMITS.batchOperations} ${where}`;
      return Refusal.of(new KvorumError('too_many_operations', detail));
    }
  }
  const command = { operations: NO_OPERATIONS, calls: callsOf([{ name: spec.name, args }], limits) };
  const what = `${spec.name.toUpperCase()}${spec.toOperations === undefined ? '' : ' with these options'}`;
  const need = hasCalls
    ? undefined
    : { of: orderNeededBy(spec, args)?.of ?? 'calls', reason: `${what} reads and writes` };
  return { operations: NO_OPERATIONS, command, need, oldValueKey, answer: answerCall };
}

/** The write plan that all light calls share. */
export const LIGHT_PLAN: WritePlan = { operations: NO_OPERATIONS, answer: answerCall };

function lightFormOf({ isLight, level, toOperations }: CallSpec): Pick<WriteCommand, 'isLightCall'> {
  if (isLight === undefined || toOperations !== undefined) return {};
  return {
    isLightCall(request, { keyBytes, valueBytes }, client) {
      const last = request.count - 1;
      const bytes = request.byteLength(1);
      if (last > LIGHT.argumentsMax || bytes === 0 || bytes > keyBytes || levelOf(client) < level) return false;
      if (request.end(last) - request.start(1) > Math.min(valueBytes, LIGHT.argumentBytesMax)) return false;
      return isLight === true || isLight(request.argumentsAfter(0));
    },
  };
}

export function writeCommandOf(spec: CallSpec): WriteCommand {
  const availability = availabilityOf(spec);
  return {
    ...spec,
    ...availability,
    kind: 'write',
    ...lightFormOf(spec),
    plan: (request, _limits, keyspace, client) =>
      availability.unavailable?.(client, request) ?? planWrite(spec, request, keyspace),
  };
}

/** Refuses a read that needs the elements of collections in several partitions. */
function crossingRefusal(spec: CallSpec, args: Arguments, client: Client): Refusal | null {
  const keyspace = keyspaceOf(client);
  const size = collectionPartitions(spec, args, keyspace, client.server.keepAlive);
  if (size <= 1) return null;
  const detail = `The keys are in ${size} partitions of keyspace ${keyspace.name}, but ${spec.name.toUpperCase()} must stay in one`;
  return Refusal.of(new KvorumError('crosses_partitions', `${detail}. Give them the same {tag}`));
}

function readCommandOf(spec: CallSpec): AnyReadCommand {
  const [first, last] = spec.keys;
  // Strings of several partitions are fetched instead, and idle times are known only at the client's replica.
  const runsAtPartition = spec.level >= COLLECTIONS_LEVEL || (first > 0 && first === last && spec.lookup !== 'silent');
  const availability = availabilityOf(spec);
  return readCommand<Arguments, Reply | RangeReply>({
    ...spec,
    ...availability,
    kind: 'read',
    prepare(request, client) {
      const args = request.copyArguments();
      return availability.unavailable?.(client, request) ?? crossingRefusal(spec, args, client) ?? args;
    },
    ...(runsAtPartition && { call: (args: Arguments) => ({ name: spec.name, args }) }),
    keysIn: (args) => keysOf(spec, args),
    look: (reader, args) => readForEncoding(reader, spec, args),
    answer: writeReply,
  });
}

export function commandOf(spec: CallSpec): RespCommand {
  return spec.writes ? writeCommandOf(spec) : readCommandOf(spec);
}

/** The shortcut of GET: the reply is written straight from the stored item. A property test holds it equal to `run`. */
export const GET: RespCommand = readCommand<string, Item | undefined>({
  ...callNamed('get'),
  kind: 'read',
  prepare: (request) => request.byteString(1),
  keysIn: (key) => [key],
  look: (reader, key) => reader.get(key),
  answer(out, item) {
    if (item === undefined) out.nil();
    else if (item.type === undefined) out.stored(item.source, item.start, item.end);
    else out.error(WRONG_TYPE.error);
  },
});

/** SET with options. The dispatcher has a shortcut for `SET key value`, with or without EX or PX. */
export const SET: RespCommand = writeCommandOf(callNamed('set'));
