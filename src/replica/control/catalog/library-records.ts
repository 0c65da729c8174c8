/**
 * The function libraries in the system group. Every change compares and rewrites the guard, which serializes them.
 *
 *     libraries              the guard
 *     library/<name>         the code
 *     library-info/<name>    JSON: the library's `sha`, and the functions that the code registers
 *
 * The functions are stored so that a replica lists them, and finds a call's library, without running Lua.
 */
import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import type { Revision } from '../../../base/brand.js';
import { Libraries, NO_LIBRARIES, type Library } from '../../../commands/libraries.js';
import type { Item, KvReader, Operation } from '../../../kv/types.js';
import type { FunctionInfo } from '../../../lua/registration.js';
import { isDamage } from '../../damage-errors.js';
import { itemsUnder } from '../metadata/records.js';

const GUARD = 'libraries';
const CODE_PREFIX = 'library/';
const INFO_PREFIX = 'library-info/';

interface LibraryInfo {
  readonly sha: string;
  readonly functions: readonly FunctionInfo[];
}

/** The libraries that a member of the system group has applied. They are decoded when first needed after a change. */
export class AppliedLibraries {
  readonly #member: { readonly reader: KvReader; readonly revision: number };
  #libraries = NO_LIBRARIES;
  /** The member's revision when the guard was last read. */
  #checkedRevision = -1;

  constructor(member: { readonly reader: KvReader; readonly revision: number }) {
    this.#member = member;
  }

  /** Like `read`, but a damaged checkpoint leaves the last libraries in use: the caller may belong to another group. */
  get current(): Libraries {
    try {
      return this.read();
    } catch (error) {
      if (!isDamage(error)) throw error;
      return this.#libraries;
    }
  }

  read(): Libraries {
    if (this.#member.revision === this.#checkedRevision) return this.#libraries;
    const { reader, revision } = this.#member;
    const changed = reader.get(GUARD)?.modRevision ?? 0;
    // A member that is being rebuilt passes through older states.
    if (changed > this.#libraries.revision) this.#libraries = new Libraries(this.#stored(reader), changed);
    this.#checkedRevision = revision;
    return this.#libraries;
  }

  #stored(reader: KvReader): readonly Library[] {
    const { all, revision } = this.#libraries;
    const known = new Map(all.map((library) => [library.name, library]));
    const found: Library[] = [];
    for (const [key, item] of itemsUnder(reader, INFO_PREFIX)) {
      const name = key.slice(INFO_PREFIX.length);
      found.push((item.modRevision <= revision ? known.get(name) : undefined) ?? decoded(reader, name, item));
    }
    return found;
  }
}

function copyOf({ end, source, start }: Item): Buffer {
  return Buffer.from(source.subarray(start, end));
}

function decoded(reader: KvReader, name: string, item: Item): Library {
  const { functions, sha } = JSON.parse(copyOf(item).toString('latin1')) as LibraryInfo;
  const source = copyOf(assertDefined(reader.get(CODE_PREFIX + name), 'a library has code'));
  return { name, sha, source, functions: new Map(functions.map((info) => [info.name.toLowerCase(), info])) };
}

/** The record of a library's functions. Their texts are byte strings. */
function infoOf({ functions, sha }: Library): Buffer {
  return Buffer.from(JSON.stringify({ sha, functions: [...functions.values()] } satisfies LibraryInfo), 'latin1');
}

/** The operations that turn the stored libraries `before` into `after`, unless others were stored since. Null: both are equal. */
export function changeOfLibraries(before: Libraries, after: Libraries): readonly Operation[] | null {
  const kept = new Map(after.all.map((library) => [library.name, library]));
  const operations = after.changedSince(before).flatMap((name): readonly Operation[] => {
    const library = kept.get(name);
    if (library === undefined)
      return [CODE_PREFIX, INFO_PREFIX].map((prefix) => ({ op: 'delete', key: prefix + name }));
    return [
      { op: 'put', key: CODE_PREFIX + name, value: library.source },
      { op: 'put', key: INFO_PREFIX + name, value: infoOf(library) },
    ];
  });
  if (operations.length === 0) return null;
  const revision = before.revision as Revision;
  const condition = revision === 0 ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  return [{ op: 'put', key: GUARD, value: new Uint8Array(0), condition }, ...operations];
}
