/**
 * The switch of a leaderless keyspace to `conflicts: merge`. The log does not say under which rule a plain batch was written,
 * and a member with an empty disk may replay one at any time. So that rule stays in the configuration, as `switchedFrom`.
 */
import { databaseName, DATABASES } from '../base/databases.js';
import type { KeyspaceConfig, LeaderlessKeyspaceConfig, PlainRule, Topology } from './topology.js';

/** The rule by which all members apply the plain batches of a keyspace. */
export function plainRuleOf({ conflicts, switchedFrom = 'lww' }: LeaderlessKeyspaceConfig): PlainRule {
  return conflicts === 'merge' ? switchedFrom : conflicts;
}

export function isMerging(
  config: KeyspaceConfig,
): config is LeaderlessKeyspaceConfig & { readonly conflicts: 'merge' } {
  return 'conflicts' in config && config.conflicts === 'merge';
}

export function afterSwitch(config: LeaderlessKeyspaceConfig): LeaderlessKeyspaceConfig {
  return { ...config, conflicts: 'merge', switchedFrom: plainRuleOf(config) };
}

/** The names of the keyspaces that merge by a topology. Undeclared databases follow the default keyspace. */
export function mergingIn({ defaultKeyspace, keyspaces }: Topology): ReadonlySet<string> {
  const names = new Set(keyspaces.filter(isMerging).map(({ name }) => name));
  if (!names.has(defaultKeyspace)) return names;
  for (let database = 1; database < DATABASES; database++) names.add(databaseName(defaultKeyspace, database));
  return names;
}
