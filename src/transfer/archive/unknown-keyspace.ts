/** The refusal of a `--keyspace` that an archive or a backup does not have. */
import { parseDatabaseName } from '../../base/databases.js';
import { KvorumError } from '../../base/errors/error.js';

/** Throws `unknown_keyspace` unless `source` has all `chosen` keyspaces. */
export function checkKeyspacesKnown(source: string, chosen: readonly string[], known: readonly string[]): void {
  const unknown = chosen.find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const detail = `${source} has no keyspace ${unknown}; it has: ${known.join(', ')}`;
  throw new KvorumError('unknown_keyspace', detail + numberHint(unknown, known));
}

function numberHint(given: string, known: readonly string[]): string {
  if (!/^\d+$/.test(given)) return '';
  const name = known.find((each) => parseDatabaseName(each)?.database === Number(given));
  return name === undefined
    ? '. --keyspace takes a name: kvorum keyspace list shows that of each Redis database'
    : `. For Redis database ${given}, use --keyspace ${name}`;
}
