import { report, type CheckContext } from './check-context.js';
import { givenOf } from './check-engine-options.js';
import { names } from './resolve.js';
import type { EngineName } from './topology.js';
import { show } from './validate.js';

/** Checks that the replicas and regions required by the placement options exist. */
export function checkPlacement(context: CheckContext, name: string, engine: EngineName): void {
  const all = givenOf(context, name, 'replicationFactor');
  const each = givenOf(context, name, 'replicasPerRegion');
  const leaderRegion = givenOf(context, name, 'leaderRegion');
  const replicas = names(context.values, 'replicas');
  // With a joining replica, the file need not list all members.
  const listsMembers = replicas.every((id) => context.values.get(`replicas.${id}.joining`)?.value !== true);
  const regionOf = (id: string): string | null =>
    (context.values.get(`replicas.${id}.region`)?.value ?? null) as string | null;
  if (all !== null && each !== null) {
    report(context, 'error', each, `${each.path} and ${all.path} are set: only one of them can be`);
  } else if (listsMembers && all !== null && Number(all.value) > replicas.length) {
    const message = `${all.path} is ${show(all.value)}, but the topology lists ${replicas.length} replicas`;
    report(context, 'error', all, message);
  } else if (listsMembers && each !== null) {
    for (const region of new Set(replicas.map(regionOf))) {
      const there = replicas.filter((id) => regionOf(id) === region);
      if (region !== null && there.length >= Number(each.value)) continue;
      const what = region === null ? `${there.join(', ')} have no region` : `region ${region} has ${there.length}`;
      report(context, 'error', each, `${each.path} is ${show(each.value)}, but ${what}`);
    }
  }
  if (leaderRegion === null) return;
  const read = `${leaderRegion.path} is ${show(leaderRegion.value)}`;
  if (engine === 'lww' || engine === 'causal') {
    report(context, 'error', leaderRegion, `${read}, but the engine ${engine} has no leaders: leave it out`);
  } else if (all === null && each === null) {
    const message = `${read}, but every replica holds the keyspace: set replicationFactor or replicasPerRegion as well`;
    report(context, 'error', leaderRegion, message);
  } else if (listsMembers && !replicas.some((id) => regionOf(id) === leaderRegion.value)) {
    report(context, 'error', leaderRegion, `${read}, but no replica is in that region`);
  }
}
