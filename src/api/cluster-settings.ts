/** The settings of the cluster that backups and archives hold. */
import { savedUser } from '../transfer/backup/format/access.js';
import { optionsOf, type ClusterSettings, type SavedKeyspace } from '../transfer/backup/format/settings.js';
import { historyText } from '../replica/routing/position/text.js';
import { ACL_LEVEL } from '../kv/feature-level.js';
import type { Keyspace, Router } from '../replica/router.js';

/**
 * Catches up with the system group. Resolves to false if it has no quorum, since keyspaces of other engines can be
 * backed up without one.
 */
export function catchUp({ system }: Router): Promise<boolean> {
  return new Promise((resolve) => {
    if (system === undefined) resolve(true);
    else system.group.read('linearizable', { onReadable: () => resolve(true), onError: () => resolve(false) }, 0);
  });
}

/** See `SavedKeyspace.lineage`; null while it is unknown. */
export function lineageOf({ lineage }: Pick<Keyspace, 'lineage'>): string | null {
  return lineage === undefined || lineage.history.cluster === null ? null : historyText(lineage.history);
}

export function settingsOf(router: Router, current: boolean): ClusterSettings {
  const { tokens = [], users = [] } = router.system?.users.known ?? {};
  const keyspaces = router.keyspaces.flatMap((keyspace): [string, SavedKeyspace][] => {
    const { leaderless, name, partitions } = keyspace;
    const lineage = lineageOf(keyspace);
    const config = router.configOf(name);
    if (config === undefined) return [];
    const options = {
      ...optionsOf({ ...config, partitions: partitions?.groups.length ?? 1 }),
      ...(leaderless && { conflicts: leaderless.conflicts }),
    };
    const database = router.databases.findIndex((each) => each?.name === name);
    const saved = {
      options,
      ...(database !== -1 && { database }),
      ...(config.reads === 'leader' && { chose_leader_reads: true as const }),
    };
    return [[name, { ...saved, ...(lineage !== null && { lineage }) }]];
  });
  const redis = [...(router.system?.settings.stored ?? [])].flatMap(([name, { value }]) =>
    value === null ? [] : [[name, value] as const],
  );
  return {
    keyspaces: Object.fromEntries(keyspaces),
    ...(redis.length > 0 && { redis: Object.fromEntries(redis) }),
    protected: !router.access.isOpen,
    access: {
      current,
      ...(router.system !== undefined && { takes_denials: true }),
      takes_rules: true,
      ...((router.featureLevel?.current ?? ACL_LEVEL) >= ACL_LEVEL && { takes_selectors: true }),
      users: users.map(({ created: _created, ...user }) => savedUser(user)),
      tokens,
    },
  };
}
