import { Buffer } from 'node:buffer';
import type { Test } from 'tap';
import { groupId } from '../../../../../../src/base/brand.js';
import { isLeaderless } from '../../../../../../src/replica/groups/any-member.js';
import type { MemberRequest } from '../../../../../../src/replica/member-control.js';
import { VirtualCluster } from '../../../../../fixtures/virtual-cluster.js';
import { add, change } from '../../members/support.js';

export const THREE = ['n1', 'n2', 'n3'];

/** Starts three replicas, of which the first `founders` found the cluster and add the others. */
export async function grow(t: Test, declared: object = {}, founders = 1): Promise<VirtualCluster> {
  const replicas = THREE.map((_, at) => ({ joining: at >= founders }));
  const cluster = new VirtualCluster(t, {
    topology: { replicas, repair: { auto: true } },
    hasDisks: true,
    setup: (id) => (id === 'n4' ? { topology: { replicas: [...replicas, { joining: true }] } } : {}),
  });
  for (const id of THREE) await start(cluster, id, declared);
  await cluster.until('a system group', () => cluster.node('n1').replica.system?.member.caughtUp);
  for (const id of THREE.slice(founders)) await changed(cluster, 'n1', add(id));
  await cluster.sleep(500);
  return cluster;
}

/** Starts or restarts a replica whose topology has `declared` beside `default`. */
export async function start(cluster: VirtualCluster, id: string, declared: object = {}): Promise<void> {
  await cluster.restart(id, { topology: { keyspaces: { default: {}, ...declared } } });
}

/** Makes a change of members, which must succeed. */
export async function changed(cluster: VirtualCluster, id: string, request: MemberRequest): Promise<void> {
  const outcome = await change(cluster, id, request);
  if (outcome !== 'ok') throw new Error(outcome);
}

/** Repeats a write at the replicas until one acknowledges it. Returns the voters that this replica knew then. */
export async function put(cluster: VirtualCluster, ids: readonly string[], name: string): Promise<string> {
  let attempts = 0;
  const attempt = (): Promise<{ readonly known: string } | null> =>
    new Promise((resolve) => {
      const id = ids[attempts++ % ids.length] ?? '';
      const keyspace = cluster.node(id).router.keyspace(name);
      if (keyspace === undefined) return resolve(null);
      const onDone = (): void => resolve({ known: voters(cluster, id, name) });
      const waiter = { onPut: onDone, onResult: onDone, onError: () => resolve(null) };
      keyspace.submit({ operations: [{ op: 'put', key: 'k', value: Buffer.from('v') }] }, waiter, 0);
    });
  return (await cluster.until(`a write to ${name}`, attempt)).known;
}

/** Resolves once the replica's own copy has the key of `put`. */
export async function holds(cluster: VirtualCluster, id: string, name: string): Promise<void> {
  await cluster.until(`the key of ${name} at ${id}`, () =>
    cluster.node(id).replica.members.get(groupId(name, 0))?.reader.has('k'),
  );
}

export function voters(cluster: VirtualCluster, id: string, name: string): string {
  const member = cluster.node(id).replica.member(groupId(name, 0));
  return (isLeaderless(member) ? member.core.members : member.memberships.latest.membership.voters).toSorted().join();
}
