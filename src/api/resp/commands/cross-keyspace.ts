// MOVE, COPY with DB, and FLUSHALL: the commands that span keyspaces. Each keyspace has its own log, so they run as a
// sequence of requests (../across/). So does FLUSHDB in a merging keyspace.

import { Buffer } from 'node:buffer';
import { WRITE } from '../../../access/selectors.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { partlyDone } from '../../../base/errors/partial.js';
import type { CallSpec } from '../../../commands/definition.js';
import { integer, key } from '../../../commands/syntax.js';
import { callNamed } from '../../../commands/table.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import { merges, runsCalls } from '../../../replica/capabilities.js';
import type { Keyspace } from '../../../replica/router.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { needsOrder } from '../../leaderless.js';
import { checkKey } from '../checks.js';
import { databaseNamed, keyspaceOf, type Client } from '../client.js';
import { leaderlessRefusal } from '../leaderless.js';
import { errorLine, NOT_AN_INTEGER, Refusal } from '../replies.js';
import type { Request } from '../request.js';
import { readOf, submittedBy } from '../keyspace-promises.js';
import { checkRightsKept, deny } from '../rights.js';
import { readAs, writeRefusal } from '../semisync.js';
import { answerCall, callsOf, writeCommandOf } from './calls.js';
import type { Answer, CommandFacts, LaterCommand, RespCommand } from './command.js';
import { copy, type Route } from '../across/copy.js';
import { flush } from '../across/flush.js';
import { move } from '../across/move.js';

type Across = (client: Client, request: Request) => LaterCommand | null;

/** Resolves the destination keyspace that argument `at` names, and checks that the client may write `key` there. */
function targetOf(client: Client, request: Request, at: number, key: KeyString): Keyspace | Refusal {
  const { databases, isCluster } = client.server;
  const number = databaseNamed(databases, request.text(at));
  const keyspace = isCluster ? databases[number] : client.server.database(number);
  if (keyspace instanceof KvorumError) return Refusal.of(keyspace);
  if (keyspace === undefined) {
    return request.integer(at) === null ? NOT_AN_INTEGER : new Refusal('ERR DB index is out of range');
  }
  const written = {
    name: request.byteString(0).toLowerCase(),
    firstArgument: request.byteString(1),
    keys: [key],
    needs: [WRITE],
  };
  if (client.principal.rights.denialOf(keyspace.name, written) !== null)
    return deny(client, { reason: 'key', object: key, at: 0 });
  return writeRefusal({ keyspace, readOnly: false, server: client.server }) ?? keyspace;
}

function answerOf(work: Promise<number>): Promise<Answer> {
  return work.then(
    (count) => (out) => out.integer(count),
    (error: unknown) => {
      if (!(error instanceof KvorumError) || error.code === 'rewinding') throw error;
      return (out) => out.error(errorLine(error));
    },
  );
}

function refused({ message }: Refusal): Answer {
  return (out) => out.error(message);
}

interface CopyOptions {
  /** The position of the argument that names the destination keyspace. */
  readonly at: number;
  /** The position of the destination key. */
  readonly targetAt: number;
  readonly replaces: boolean;
  /** The reason why a leaderless keyspace refuses the command. */
  readonly needsLeader: string;
  readonly run: (route: Route) => Promise<number>;
}

function across(
  client: Client,
  request: Request,
  { at, needsLeader, replaces, run, targetAt }: CopyOptions,
): Answer | Promise<Answer> {
  const from = keyspaceOf(client);
  const key = request.byteString(1);
  const target = request.byteString(targetAt);
  const to = targetOf(client, request, at, target);
  if (to instanceof Refusal) return refused(to);
  const { router, scheduler } = client.server;
  const why =
    checkKey(request, targetAt, to.limits) ??
    leaderlessRefusal(from, router, needsOrder(needsLeader)) ??
    leaderlessRefusal(to, router, needsOrder(needsLeader)) ??
    writeRefusal({ keyspace: from, readOnly: false, server: client.server });
  const consistency = readAs({ keyspace: from, readOnly: false, server: client.server });
  if (why !== null) return refused(why);
  if (consistency instanceof Refusal) return refused(consistency);
  if (from === to && key === target) return refused(new Refusal('ERR source and destination objects are the same'));
  return answerOf(
    run({
      router,
      scheduler,
      from,
      to,
      key,
      target,
      replaces,
      consistency,
      author: client.author,
      checkRights: () => checkRightsKept(client),
      outlast: (step) => client.rewindWait.outlast(step),
    }),
  );
}

const MOVE: LaterCommand = {
  name: 'move',
  kind: 'later',
  arity: 3,
  flags: ['write', 'fast'],
  keys: [1, 1, 1],
  group: 'generic',
  arguments: [key('RW access update'), integer('db')],
  since: '1.0.0',
  summary: 'Move a key to another database',
  run: (client, request) =>
    across(client, request, {
      at: 2,
      targetAt: 1,
      replaces: false,
      needsLeader: 'MOVE reads a key and writes it elsewhere',
      run: move,
    }),
};

/** COPY with the selected database as DB, which some libraries always send. */
async function copyWithin(client: Client, request: Request, replaces: boolean): Promise<Answer> {
  const keyspace = keyspaceOf(client);
  const args = [request.copy(1), request.copy(2), ...(replaces ? [Buffer.from('replace')] : [])];
  const calls = callsOf([{ name: 'copy', args }], keyspace.limits);
  const result = await submittedBy(client, keyspace, { operations: [], calls });
  return (out) => answerCall(out, result);
}

/** Handles COPY if it has the option DB. */
function copyAcross(facts: CommandFacts): Across {
  return (client, request) => {
    let at = 0;
    let replaces = false;
    for (let word = 3; word < request.count; word++) {
      if (request.is(word, 'db') && word + 1 < request.count) at = ++word;
      else if (request.is(word, 'replace')) replaces = true;
      else return null;
    }
    if (at === 0) return null;
    if (merges(keyspaceOf(client)) && databaseNamed(client.server.databases, request.text(at)) === client.database) {
      return { ...facts, kind: 'later', run: () => copyWithin(client, request, replaces) };
    }
    const run: LaterCommand['run'] = () =>
      across(client, request, {
        at,
        targetAt: 2,
        replaces,
        needsLeader: 'COPY with DB reads a key and writes another one',
        run: copy,
      });
    return { ...facts, kind: 'later', run };
  };
}

/** The keyspaces that the client can select, and in which it may run FLUSHALL. */
function writableKeyspaces(client: Client): readonly Keyspace[] {
  const { principal, server } = client;
  return server.databases.filter(
    (keyspace) => keyspace !== undefined && principal.rights.mayRun('flushall', keyspace.name),
  ) as readonly Keyspace[];
}

/** Refuses a FLUSHALL if a keyspace that cannot be written through this replica has keys. */
export async function flushAllRefusal(client: Client): Promise<Refusal | null> {
  for (const keyspace of writableKeyspaces(client)) {
    if (canFlush(client, keyspace) || !(await hasKeys(keyspace))) continue;
    const why = `the keyspace ${keyspace.name} has keys and no leader. Delete its keys with SCAN and DEL, or use FLUSHDB in the other keyspaces`;
    return runsCalls(keyspace)
      ? writeRefusal({ keyspace, readOnly: false, server: client.server })
      : new Refusal(`ERR FLUSHALL cannot empty all keyspaces: ${why}`, 'unsupported_by_engine');
  }
  return null;
}

/** A semisync follower first applies every acknowledged write. A keyspace that cannot be read is judged by the local count. */
function hasKeys(keyspace: Keyspace): Promise<boolean> {
  const look = (reader: KvReader): boolean => reader.size > 0;
  const read = keyspace.can.writeQuorum
    ? readOf(keyspace, 'bounded', { here: true }, look)
    : readOf(keyspace, 'one', {}, look);
  return read.catch(() => statusOf(keyspace).keys > 0);
}

async function emptyAll(client: Client, action: string, keyspaces: readonly Keyspace[]): Promise<Answer> {
  const startMs = client.server.router.nowMs();
  // A merging keyspace takes long, and an archive knows the flushes of the others as one command by their times.
  const ordered = keyspaces.toSorted((one, other) => Number(merges(one)) - Number(merges(other)));
  for (const [at, keyspace] of ordered.entries()) {
    checkRightsKept(client);
    const emptied = client.rewindWait.outlast(() => flush(client, action, keyspace, startMs), true);
    await emptied.catch((error: unknown) => {
      const effect = `FLUSHALL has emptied ${at} of ${keyspaces.length} keyspaces`;
      throw at === 0 ? error : partlyDone(effect, toKvorumError(error));
    });
  }
  return (out) => out.ok();
}

function isWellFormedFlush(request: Request): boolean {
  return request.count === 1 || (request.count === 2 && (request.is(1, 'async') || request.is(1, 'sync')));
}

/** Handles a flush of the selected keyspace, if that merges. */
function flushMerging(facts: CommandFacts): Across {
  return (client, request) => {
    const keyspace = keyspaceOf(client);
    if (!merges(keyspace) || !isWellFormedFlush(request)) return null;
    return { ...facts, kind: 'later', run: () => emptyAll(client, facts.name, [keyspace]) };
  };
}

/** False for a leaderless keyspace that does not merge, and for an unpartitioned semisync one at a follower. */
function canFlush({ server }: Client, keyspace: Keyspace): boolean {
  return runsCalls(keyspace) && writeRefusal({ keyspace, readOnly: false, server }) === null;
}

/** Handles FLUSHALL with several keyspaces: it empties all that the client can select, or none if one is refused. */
function flushAcross(facts: CommandFacts): Across {
  return (client, request) => {
    const keyspaces = writableKeyspaces(client);
    if (!isWellFormedFlush(request)) return null;
    if (keyspaces.every((keyspace) => keyspace === keyspaceOf(client))) return flushMerging(facts)(client, request);
    const run: LaterCommand['run'] = async () => {
      const flushed = keyspaces.filter((keyspace) => canFlush(client, keyspace));
      const refusal = await flushAllRefusal(client);
      return refusal === null ? await emptyAll(client, facts.name, flushed) : refused(refusal);
    };
    return { ...facts, kind: 'later', run };
  };
}

/**
 * Completes a FLUSHALL in a transaction or script, whose log entry has emptied only the keyspace `flushed`. It is too late
 * for a refusal, so a keyspace that keeps its keys is reported as a partial failure. Returns null if there is nothing to do.
 */
export function flushOthers(client: Client, flushed: string): Promise<unknown> | null {
  const others = (): readonly Keyspace[] => writableKeyspaces(client).filter(({ name }) => name !== flushed);
  const known = beforeFlush(client);
  if (known === null && others().length === 0) return null;
  const complete = async (): Promise<void> => {
    await known;
    const flushable = others().filter((keyspace) => canFlush(client, keyspace));
    const refusal = await flushAllRefusal(client);
    if (refusal !== null) throw new KvorumError('unsupported_operation', refusal.message.replace(/^[A-Z]+ /, ''));
    await emptyAll(client, 'flushall', flushable);
  };
  return complete().catch((error: unknown) => {
    throw partlyDone(`The request is committed, and has emptied ${flushed}`, toKvorumError(error));
  });
}

/** FLUSHALL must know the databases that other replicas have just created. Without a quorum it empties those known here. */
function beforeFlush({ server: { router } }: Client): Promise<void> | null {
  const group = router.system?.group;
  if (group === undefined || group.leader() === null) return null;
  return readOf(group, 'linearizable', {}, () => undefined).catch(() => undefined);
}

function withAcross(spec: CallSpec, acrossOf: (facts: CommandFacts) => Across): RespCommand {
  return { ...writeCommandOf(spec), across: acrossOf(spec) };
}

export const CROSS_KEYSPACE_COMMANDS: readonly RespCommand[] = [
  MOVE,
  withAcross(callNamed('copy'), copyAcross),
  withAcross(callNamed('flushdb'), flushMerging),
  {
    ...withAcross(callNamed('flushall'), flushAcross),
    before: (client) => (client.transaction === null ? beforeFlush(client) : null),
  },
];
