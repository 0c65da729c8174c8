/**
 * The read level of a semisync keyspace whose options the cluster has stored. Release 0.9 stored `leader`, its default, whether or
 * not anybody had chosen that level. An unchosen `leader` is read as `strong`, because a deposed leader serves stale values.
 */
import { parseDatabaseName } from '../base/databases.js';
import type { KeyspaceConfig } from './topology.js';

/** Returns the stored options with the read level in force. `declared`: the keyspaces of this replica's topology. */
export function withReadsInForce(stored: KeyspaceConfig, declared: readonly KeyspaceConfig[]): KeyspaceConfig {
  if (stored.engine !== 'semisync' || stored.reads !== 'leader' || stored.choseLeaderReads === true) return stored;
  const name = parseDatabaseName(stored.name)?.like ?? stored.name;
  const isChosen = declared.some((config) => config.name === name && config.reads === 'leader');
  return isChosen ? { ...stored, choseLeaderReads: true } : { ...stored, reads: 'strong' };
}
