import type { GroupId } from '../../../../base/brand.js';
import { CURRENT_RELEASE, type Release } from '../../../../base/releases.js';
import type { Entry } from '../../../../engines/entry.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { BatchReader } from '../../../../kv/batch-reader.js';
import { levelOf } from '../../../../kv/feature-level.js';
import { ByteReader } from '../../../../kv/byte-reader.js';
import { isRequest } from '../../../../replica/groups/execution/request.js';
import { decodeRequest } from '../../../../replica/routing/forwarding/request.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

/** The protocol versions that introduced message types after the previous release, stated apart from the product's gates. */
const MESSAGES_SINCE: Readonly<Partial<Record<EngineMessage['type'], number>>> = {};

/**
 * Checks rolling upgrades: the feature level never falls, it rises only once every replica has started with a release
 * that supports it, and no replica receives a message or a log entry that its release cannot read.
 */
export class VersionChecks implements Observer {
  readonly #processes: () => readonly SimProcess[];
  /** The level of each data directory. A directory that returns after its replacement has kept its own. */
  readonly #levels = new Map<string, number>();

  constructor(processes: () => readonly SimProcess[]) {
    this.#processes = processes;
  }

  onWiped({ folder, id }: SimProcess): void {
    this.#levels.delete(`${id}/${folder}`);
  }

  onTurn({ folder, id, served }: SimProcess): void {
    const level = served?.level.current;
    const directory = `${id}/${folder}`;
    const before = this.#levels.get(directory) ?? 0;
    if (level === undefined || level === before) return;
    if (level < before) throw new Violation('level-never-falls', `${id} goes from feature level ${before} to ${level}`);
    this.#levels.set(directory, level);
    const older = this.#processes().find(({ release }) => release.level < level);
    if (older === undefined) return;
    throw new Violation(
      'level-supported',
      `${id} rises to feature level ${level}; ${older.id} is ${older.state} with release ${older.release.name}`,
    );
  }

  onReceived({ id, release }: SimProcess, group: GroupId, message: EngineMessage): void {
    const unknown = release === CURRENT_RELEASE ? null : unknownIn(message, release);
    if (unknown === null) return;
    throw new Violation(
      'readable-by-release',
      `${message.from} sends ${id}, of release ${release.name}, ${unknown} in ${group}`,
    );
  }
}

/** The part of the message that the release cannot read; null if there is none. */
function unknownIn(message: EngineMessage, release: Release): string | null {
  if (release.protocol < (MESSAGES_SINCE[message.type] ?? 0)) return `a ${message.type}`;
  if (message.type === 'clientRequest') {
    const request = decodeRequest(message.body);
    return request.kind === 'write' ? unknownInBatch(request.batch, release) : null;
  }
  const entries: readonly Pick<Entry, 'kind' | 'payload'>[] =
    message.type === 'forwardProposal' ? [message] : 'entries' in message ? message.entries : [];
  const found = entries.map(({ kind, payload }) => (kind === 'commands' ? unknownInBatch(payload, release) : null));
  return found.find((unknown) => unknown !== null) ?? null;
}

function unknownInBatch(payload: Uint8Array, release: Release): string | null {
  if (isRequest(payload)) {
    const head = new ByteReader(payload, 1);
    head.take(head.varint());
    return unknownInBatch(payload.subarray(head.at), release);
  }
  for (const batch = new BatchReader(payload); batch.next() !== 'end';) {
    const level = batch.changeSet() === null ? levelOf(batch.decode()) : 0;
    if (level > release.level) return `a command of feature level ${level}`;
  }
  return null;
}
