import { isUtf8 } from 'node:buffer';
import type { LogIndex } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import type { KvReader } from '../../../kv/types.js';
import type { Keyspace, StateDigest } from '../../../replica/router.js';
import { textOfBytes, valueMembers, viewOf, keyMembers } from '../format/bytes.js';
import { metadataMembers } from './item.js';
import { semisyncView, type SemisyncView } from './semisync.js';
import { UnderRepair } from '../../../replica/damage-errors.js';

/** Limits of a dump, which is meant for inspection. Beyond them, a hash shows whether two replicas are equal. */
const DUMP_KEYS_MAX = 10_000;
const DUMP_BYTES_MAX = 16 * 1024 * 1024;

/** The applied state of a member at one instant. */
export interface StateDump {
  readonly offset: LogIndex;
  readonly commit: LogIndex;
  readonly last: LogIndex;
  readonly role: string;
  readonly epoch: number;
  readonly revision: number;
  readonly keys: number;
  /** The JSON members with the data, or with the reason why it is omitted. */
  readonly data: string;
}

/** Reads this member's applied state, whatever its role. A `keysMax` of 0 omits the data. */
export function dumpState(keyspace: Keyspace, keysMax: number, done: (dump: StateDump | KvorumError) => void): void {
  const use = (reader: KvReader): void => {
    if (keyspace.isUnderRepair === true) return done(new UnderRepair());
    const { engine } = semisyncView(keyspace) as SemisyncView;
    done({
      offset: engine.appliedIndex,
      commit: engine.commitIndex,
      last: engine.lastIndex,
      role: engine.role,
      epoch: engine.term,
      revision: reader.revision,
      keys: reader.size,
      data: dataMembers(reader, Math.min(keysMax, DUMP_KEYS_MAX)),
    });
  };
  keyspace.read(
    'follower',
    { onReadable: (_token, reader) => use(reader), onError: (_token, error) => done(error) },
    0,
  );
}

/** Formats all strings as `"data":{key:value}`, or in `binary` if they are not UTF-8, and lists the `collections`. */
function dataMembers(reader: KvReader, keysMax: number): string {
  if (reader.size > keysMax) {
    const why = keysMax === 0 ? 'it was not asked for' : `there are more than ${keysMax} keys`;
    return leftOut(why);
  }
  const { items, next } = reader.scan({ start: '', end: null, limit: DUMP_KEYS_MAX, maxBytes: DUMP_BYTES_MAX });
  if (next !== null) return leftOut(`it has more than ${DUMP_BYTES_MAX} bytes`);
  const text: string[] = [];
  const binary: string[] = [];
  const collections: string[] = [];
  for (const [key, item] of items) {
    const name = textOfBytes(key);
    const value = viewOf(item);
    if (item.type !== undefined) collections.push(`{${keyMembers(key)},${metadataMembers(item)}}`);
    else if (name !== null && isUtf8(value))
      text.push(`${JSON.stringify(name)}:${JSON.stringify(value.toString('utf8'))}`);
    else binary.push(`{${keyMembers(key)},${valueMembers(item)}}`);
  }
  return `"data":{${text.join(',')}}${listMember('binary', binary)}${listMember('collections', collections)}`;
}

function listMember(name: string, elements: readonly string[]): string {
  return elements.length === 0 ? '' : `,"${name}":[${elements.join(',')}]`;
}

function leftOut(why: string): string {
  return `"data":null,"data_left_out":${JSON.stringify(why)}`;
}

/** Formats a digest as `"hash":"…","hash_offset":7`; both are null if there is none at the requested position. */
export function hashMembers(digest: StateDigest | null): string {
  return `"hash":${JSON.stringify(digest?.digest ?? null)},"hash_offset":${digest?.index ?? null}`;
}

/** Formats the members of a dump as JSON text without braces. */
export function dumpMembers(dump: StateDump): string {
  const { commit, data, epoch, keys, last, offset, revision, role } = dump;
  const head = JSON.stringify({ role, epoch, offset, commit, last, revision, keys });
  return `${head.slice(1, -1)},${data}`;
}
