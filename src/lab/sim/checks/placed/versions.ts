import type { GroupId } from '../../../../base/brand.js';
import { RELEASE_0_3, RELEASE_0_6, RELEASE_0_7, CURRENT_RELEASE, type Release } from '../../../../base/releases.js';
import type { Entry } from '../../../../engines/entry.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { BatchReader } from '../../../../kv/batch-reader.js';
import { CHANGE_SET_LEVEL, levelOf } from '../../../../kv/feature-level.js';
import { ByteReader } from '../../../../kv/byte-reader.js';
import { isRequest } from '../../../../replica/groups/execution/request.js';
import { decodeRequest } from '../../../../replica/routing/forwarding/request.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

/** The protocol versions that introduced message types after release 0.2, stated apart from the product's gates. */
const MESSAGES_SINCE: Readonly<Partial<Record<EngineMessage['type'], number>>> = {
  readRoundRequest: 8,
  readRoundResponse: 8,
  diskReport: 9,
  incarnations: 9,
  rebuildRequest: 9,
  rebuildResponse: 9,
  digestRequest: 9,
  digestResponse: 9,
  digestVerdict: 9,
  replayRequest: 9,
  replayResponse: 9,
  keyUses: 10,
  drain: 11,
  sizeReport: 11,
  sizeQuery: 11,
  compareRequest: 13,
  compareResponse: 13,
  healthReport: 13,
  progress: 13,
  numberClaims: 15,
};

/** The highest closing level that release 0.2 applies. Higher ones reopen the groups of a cancelled split. */
const CLOSES_MAX_IN_0_2 = 2;
/** The offset of a snapshot chunk's kind, and the highest kind that release 0.2 reads (snapshot-chunks.ts). */
const CHUNK_KIND_AT = 8;
const CHUNK_KIND_MAX_IN_0_2 = 3;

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
  const isBefore03 = release.protocol < RELEASE_0_3.protocol;
  if (message.type === 'snapshotChunk')
    return isBefore03 && (message.data[CHUNK_KIND_AT] ?? 0) > CHUNK_KIND_MAX_IN_0_2 ? 'a snapshot of runs' : null;
  if (message.type === 'clientRequest') {
    const request = decodeRequest(message.body);
    if (request.kind === 'keys') return release.protocol < RELEASE_0_6.protocol ? 'a poll for keys' : null;
    if (request.kind === 'stopping') return release.protocol < RELEASE_0_7.protocol ? 'a stop notice' : null;
    if (request.kind === 'write') return unknownInBatch(request.batch, release);
    return isBefore03 && (request.kind === 'api' || request.options.call !== undefined) ? 'a forwarded call' : null;
  }
  const entries: readonly Pick<Entry, 'kind' | 'payload'>[] =
    message.type === 'forwardProposal' ? [message] : 'entries' in message ? message.entries : [];
  const found = entries.map(({ kind, payload }) => (kind === 'commands' ? unknownInBatch(payload, release) : null));
  return found.find((unknown) => unknown !== null) ?? null;
}

function unknownInBatch(payload: Uint8Array, release: Release): string | null {
  const { level, protocol } = release;
  if (isRequest(payload)) {
    if (level === 0) return 'a batch for the leader to execute';
    const head = new ByteReader(payload, 1);
    head.take(head.varint());
    return unknownInBatch(payload.subarray(head.at), release);
  }
  for (const batch = new BatchReader(payload); batch.next() !== 'end';) {
    if (batch.changeSet() !== null) {
      if (level < CHANGE_SET_LEVEL) return 'a change set';
      continue;
    }
    const command = batch.decode();
    if (levelOf(command) > level) return `a command of feature level ${levelOf(command)}`;
    if (protocol >= RELEASE_0_3.protocol) continue;
    if ((command.closes ?? 0) > CLOSES_MAX_IN_0_2) return 'the rollback of a split';
    if (command.minRevision !== undefined) return 'a minimum revision';
  }
  return null;
}
