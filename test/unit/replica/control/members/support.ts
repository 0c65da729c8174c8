import { Buffer } from 'node:buffer';
import type { Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId } from '../../../../../src/base/brand.js';
import type { MemberRequest } from '../../../../../src/replica/member-control.js';
import { submit } from '../../../../fixtures/replica/scripts.js';
import { until } from '../../../../fixtures/until.js';
import { VirtualCluster, type ReplicaSetup } from '../../../../fixtures/virtual-cluster.js';

const WAIT_MS = 60_000;

export function add(id: string, replaces?: string): MemberRequest {
  const member = {
    id: replicaId(id),
    folder: null,
    peer: `127.0.0.1:${id.slice(1)}`,
    http: null,
    redis: null,
    region: null,
  };
  return {
    op: 'add',
    id: member.id,
    member,
    promote: true,
    replaces: replaces === undefined ? undefined : replicaId(replaces),
  };
}

export function remove(id: string): MemberRequest {
  return { op: 'remove', id: replicaId(id) };
}

/** The founders n1 to n3, and n4 and n5, which may join. */
export const REPLICAS = [1, 2, 3, 4, 5].map((port) => ({
  id: `n${port}`,
  peer: `127.0.0.1:${port}`,
  joining: port > 3,
}));

/** Starts the founders; n3 stands for the release `third`. */
export function found(
  t: Test,
  keyspaces: object = {},
  third: ReplicaSetup = {},
  hasDisks = false,
): Promise<VirtualCluster> {
  const topology = { replicas: REPLICAS, keyspaces: { default: {}, ...keyspaces } };
  return VirtualCluster.start(t, { hasDisks, topology, setup: (id) => (id === 'n3' ? third : {}) });
}

/** A running replica with the parts of its control plane. */
export function controlOf(cluster: VirtualCluster, id: string) {
  const { replica, router } = cluster.node(id);
  const system = assertDefined(router.system, 'there is a system group');
  const { reconciler, records } = assertDefined(replica.system, 'there is a system group');
  return { router, replica, system, members: system.members, reconciler, records };
}

/** Resolves to `ok`, or the code and message of the error. */
export async function change(
  cluster: VirtualCluster,
  id: string,
  request: MemberRequest,
  timeoutMs: number | null = WAIT_MS,
): Promise<string> {
  const error = (await controlOf(cluster, id).members.change(request, timeoutMs)).find(({ ok }) => !ok)?.error;
  return error === undefined ? 'ok' : `${error.code}: ${error.message}`;
}

/** Resolves to `ok`, or the code of the error. */
export async function put(cluster: VirtualCluster, id: string, name: string, key: string): Promise<string> {
  const keyspace = assertDefined(cluster.node(id).router.keyspace(name), 'the keyspace exists');
  const outcome = await submit(keyspace, { operations: [{ op: 'put', key, value: Buffer.from('v') }] });
  return outcome instanceof Error ? outcome.code : 'ok';
}

/** The distinct lists of voters among the unplaced groups. */
export function voters(cluster: VirtualCluster, id: string): readonly string[] {
  const { groups } = controlOf(cluster, id).reconciler.observe();
  return [...new Set(groups.map(({ membership }) => membership.voters.toSorted().join()))];
}

export function holders(cluster: VirtualCluster, id: string): string {
  return [...new Set(controlOf(cluster, id).records.flatMap(({ assignment = [] }) => assignment.flat()))]
    .toSorted()
    .join();
}

/** Waits until no change of members and no move is left. */
export async function settle(cluster: VirtualCluster, id: string): Promise<void> {
  const { members, system } = controlOf(cluster, id);
  const isSettled = (): boolean => members.changes.length + system.placement.progress.keyspaces.length === 0;
  await until('the end of all changes', isSettled, { time: cluster.time });
}
