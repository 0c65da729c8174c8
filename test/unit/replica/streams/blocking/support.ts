import { Buffer } from 'node:buffer';
import type { Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { callNamed } from '../../../../../src/commands/table.js';
import type { Reply } from '../../../../../src/commands/types.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { groupsOf } from '../../../../../src/replica/routing/keyspace-admin.js';
import { currentConsistency } from '../../../../../src/replica/routing/supply.js';
import {
  BlockedCalls,
  type BlockedCall,
  type Outcome,
} from '../../../../../src/replica/streams/blocking/blocked-calls.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { VirtualCluster, type VirtualNode } from '../../../../fixtures/virtual-cluster.js';

export const TIMING = { tickMs: 20, heartbeatMs: 100, electionTimeoutMs: [400, 800], requestTimeoutMs: 2000 };
export const CUT_OFF_MS = 6000;

export interface Node extends Pick<VirtualNode, 'id' | 'keyspace' | 'replica' | 'router'> {
  readonly calls: BlockedCalls;
}

export interface Waiter {
  readonly call: BlockedCall | null;
  /** Resolves when the call begins to wait. */
  readonly blocked: Promise<void>;
  /** The words of the reply, `nil`, or the kind and the error code of another outcome. */
  readonly ended: Promise<string>;
  readonly hasEnded: boolean;
}

function textOf(reply: Reply): string {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (reply === null || typeof reply !== 'object') return String(reply ?? 'nil');
  if ('length' in reply) return reply.map(textOf).join(' ');
  if ('keyed' in reply) return textOf(reply.keyed);
  if ('double' in reply) return String(reply.double);
  return 'error' in reply ? reply.error : 'status' in reply ? reply.status : 'nil';
}

function describe(outcome: Outcome): string {
  if (outcome.kind === 'reply') return textOf(outcome.reply);
  return outcome.kind === 'abandoned' ? outcome.kind : `${outcome.kind} ${outcome.error.code}`;
}

function callOf(line: string): { readonly name: string; readonly args: readonly Uint8Array[] } {
  const [name = '', ...words] = line.split(' ');
  return { name: name.toLowerCase(), args: words.map((word) => Buffer.from(word, 'latin1')) };
}

/** Runs write commands as one transaction, and resolves to the last reply or the error code. */
export function write({ keyspace }: Pick<Node, 'keyspace'>, ...lines: readonly string[]): Promise<string> {
  const calls = { list: lines.map(callOf), ...keyspace.limits };
  return new Promise((resolve) => {
    keyspace.submit(
      { operations: [], calls },
      {
        onPut: () => resolve('OK'),
        onResult: (_token, { replies }) => resolve(textOf(replies?.at(-1) ?? null)),
        onError: (_token, { code }) => resolve(code),
      },
      0,
    );
  });
}

export function begin({ calls, keyspace }: Pick<Node, 'calls' | 'keyspace'>, line: string): Waiter {
  const { args, name } = callOf(line);
  const spec = callNamed(name);
  const wait = assertDefined(spec.blocks?.(args), `${line} may wait`);
  const on = { blocked: (): void => undefined, ended: (_text: string): void => undefined, hasEnded: false };
  const blocked = new Promise<void>((resolve) => (on.blocked = resolve));
  const ended = new Promise<string>((resolve) => (on.ended = resolve));
  const onEnd = (outcome: Outcome): void => {
    if (on.hasEnded) throw new Error(`${line} has ended twice`);
    on.hasEnded = true;
    on.ended(describe(outcome));
  };
  const consistency = currentConsistency(keyspace);
  const call = calls.begin({ keyspace, spec, args, wait, consistency, onBlocked: on.blocked, onEnd });
  return {
    call,
    blocked,
    ended,
    get hasEnded() {
      return on.hasEnded;
    },
  };
}

/** Begins a call, and resolves when it waits. */
export async function block(node: Pick<Node, 'calls' | 'keyspace'>, line: string): Promise<Waiter> {
  const waiter = begin(node, line);
  await waiter.blocked;
  return waiter;
}

/** Starts three replicas, each with its blocked calls. The leader of an unpartitioned keyspace is the first node. */
export async function start(
  t: Test,
  config: object = { engine: 'raft' },
  storage: object = {},
): Promise<[VirtualCluster, readonly [Node, Node, Node]]> {
  const cluster = await VirtualCluster.start(t, {
    topology: { keyspaces: { default: config }, timing: TIMING, storage },
  });
  const isRaised = ({ admin }: Keyspace): boolean => admin === null || admin.status().featureLevel === SUPPORTED_LEVEL;
  await cluster.until('the level of all groups', () =>
    cluster.running.every(({ router }) => router.groups.every(isRaised)),
  );
  const nodes = cluster.running.map(({ closers, id, keyspace, replica, router }): Node => {
    const calls = new BlockedCalls({ ...cluster.time, cutOffMs: CUT_OFF_MS });
    closers.push(() => calls.close());
    return { id, keyspace, replica, router, calls };
  });
  const leads = ({ keyspace }: Node): number => Number(keyspace.leader()?.isSelf === true);
  return [cluster, nodes.toSorted((one, other) => leads(other) - leads(one)) as [Node, Node, Node]];
}

/** A replica that holds the key's partition, or one that does not. */
export function nodeFor(nodes: readonly Node[], key: string, holds: boolean): Node {
  const found = nodes.find(({ keyspace: { partitions } }) => partitions?.isHere(partitions.of(key)) === holds);
  return assertDefined(found, 'there is such a replica');
}

/** The sum of the log lengths of the leaders of all partitions. */
export function entriesIn({ running }: VirtualCluster): number {
  const engines = running.flatMap(({ keyspace }) =>
    groupsOf(keyspace).flatMap(({ admin }) => admin?.status().engine ?? []),
  );
  return engines.reduce(
    (sum, engine) => sum + ('role' in engine && engine.role === 'leader' ? engine.lastIndex : 0),
    0,
  );
}
