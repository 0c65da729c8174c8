import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { afterSwitch } from '../../../config/conflicts.js';
import type { Operation } from '../../../kv/types.js';
import { isDroppable, replacement, type PlacedRecord } from '../metadata/records.js';

/** Builds the change of a keyspace's option `conflicts`; null if it has that value. Throws unless it is a switch to `merge`. */
export function conflictsChange(
  name: string,
  record: PlacedRecord | undefined,
  conflicts: string,
): readonly Operation[] | null {
  if (record === undefined || !isDroppable(record)) {
    const option = `keyspaces.${parseDatabaseName(name)?.like ?? name}.conflicts`;
    const detail = `Keyspace ${name} has its options from the topology: set ${option} in the file of every replica, and restart them one by one`;
    throw new KvorumError('unsupported_operation', detail);
  }
  const { config, splitting } = record;
  if (!('conflicts' in config)) throw withoutConflicts(name, config.engine);
  if (config.conflicts === conflicts) return null;
  if (conflicts !== 'merge') {
    const detail = `Keyspace ${name} has conflicts: ${config.conflicts}, and the only switch is to merge, with no way back. Copy the keys into a new keyspace with kvorum backup and kvorum restore`;
    throw new KvorumError('unsupported_operation', detail);
  }
  if (splitting !== undefined) throw new KvorumError('busy', `Keyspace ${name} is being split`);
  return replacement(record, { ...record, config: afterSwitch(config) });
}

export function withoutConflicts(name: string, engine: string): KvorumError {
  const detail = `With the engine ${engine} of keyspace ${name} all writes have one order, and nothing conflicts`;
  return new KvorumError('unsupported_by_engine', detail);
}
