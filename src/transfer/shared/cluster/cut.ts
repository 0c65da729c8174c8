/** Takes snapshots of several keyspaces between which no MOVE carries a key (backup/FORMAT.md#moves). */
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MoveActivity } from '../../backup/format/documents.js';
import type { ClusterSettings } from '../../backup/format/settings.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { BackupOptions } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import type { EngineName } from '../../../config/topology.js';
import { ENGINE_CAPABILITIES } from '../../../replica/capabilities.js';
import { askForPart, namedKeyspaces, openPart, partName, readPart, REQUESTS_MAX, splitMeanwhile } from './parts.js';
import { QueuedParts, type PartFrames, type PartRequest } from './queued-parts.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../retries.js';
import { Spool, type Chunks } from './spool.js';

/** The longest pause of MOVE in each attempt. The first writes nothing; the last ones outlast a sweep or a slow checkpoint. */
const PAUSES_MS = [0, 2000, 4000, 8000, 30_000, 30_000];
const POLL_MS = 50;

export interface Cut extends Disposable {
  readonly views: readonly KeyspaceView[];
  /** The options of `views`, if those were listed anew. */
  readonly settings?: ClusterSettings['keyspaces'];
  /** The parts whose snapshots were taken only at their turn, and not together with the others. */
  readonly late: ReadonlySet<string>;
  /** Reads a part, once. Throws PartLostError or StoppedSendingError. */
  read(keyspace: string, part: PartRequest): PartFrames;
  /** To be called after the last part was read. Throws FirstMoveError. */
  confirm(): Promise<void>;
}

export interface CutOptions {
  readonly optionsOf?: (view: KeyspaceView, partition: number) => BackupOptions;
  /** The place for temporary files. */
  readonly directory?: string | undefined;
}

/** The keyspaces had seen no MOVE, so nothing paused it during their snapshots. A second attempt does. */
export class FirstMoveError extends KvorumError {
  constructor() {
    super('busy', 'The first MOVE between these keyspaces ran while they were read: repeat the command');
  }
}

interface Part {
  readonly view: KeyspaceView;
  readonly partition: number;
  readonly name: string;
}

interface Survey {
  readonly views: readonly KeyspaceView[];
  /** The partitions that can take part in a MOVE. */
  readonly parts: readonly (Part & MoveActivity)[];
}

/** Prepares to read the named keyspaces, or all if `names` is empty. */
export async function openCut(client: KvorumClient, names: readonly string[], options: CutOptions = {}): Promise<Cut> {
  const first = await survey(client, names);
  if (!hasMoves(first)) {
    const confirm = async (): Promise<void> => {
      if (first.parts.length > 0 && hasMoves(await survey(client, names))) throw new FirstMoveError();
    };
    const queue = await queued(client, first.views, options);
    const read: Cut['read'] = (_keyspace, part) => queue.read(part);
    return { views: first.views, late: queue.late, read, confirm, [Symbol.dispose]: () => queue[Symbol.dispose]() };
  }
  let before = first;
  const paused = new Set<string>();
  // A pause only helps an attempt to succeed, so its failure is no error.
  const pause = (ms: number): Promise<unknown> =>
    Promise.allSettled(Array.from(paused, (keyspace) => client.pauseMoves(keyspace, ms)));
  try {
    for (const pauseMs of PAUSES_MS) {
      if (pauseMs > 0) {
        for (const { view } of before.parts) paused.add(view.keyspace);
        await pause(pauseMs);
        before = await drain(client, names, pauseMs);
      }
      const cut = isCarrying(before, names) ? null : await attempt(client, names, before, options);
      if (cut !== null) return cut;
    }
  } finally {
    await pause(0);
  }
  throw new KvorumError('busy', 'Keys kept moving between the keyspaces: repeat the command, or give one --keyspace');
}

async function queued(
  client: KvorumClient,
  views: readonly KeyspaceView[],
  { optionsOf }: CutOptions,
): Promise<QueuedParts> {
  const queue = new QueuedParts(client);
  const requestOf = ({ name, partition, view }: Part): PartRequest => ({
    name,
    partitions: view.partitions,
    options: optionsOf?.(view, partition) ?? {},
  });
  await queue.open(views.flatMap(partsOf).map(requestOf));
  return queue;
}

function hasMoves({ parts }: Survey): boolean {
  return parts.some((part) => part.last_move !== 0 || part.moving_to.length > 0);
}

function isCarrying({ parts }: Survey, names: readonly string[]): boolean {
  return parts.some((part) => part.moving_to.some((to) => names.length === 0 || names.includes(to)));
}

function stampOf({ parts }: Survey): string {
  return parts
    .map((part) => `${part.name}:${part.last_move}`)
    .sort()
    .join();
}

/** Waits up to `timeoutMs` for the running moves to end. */
async function drain(client: KvorumClient, names: readonly string[], timeoutMs: number): Promise<Survey> {
  for (const endMs = performance.now() + timeoutMs; ; await sleep(POLL_MS)) {
    const found = await survey(client, names);
    if (!isCarrying(found, names) || performance.now() > endMs) return found;
  }
}

/** Reads the moves of all partitions, again if one is split meanwhile. */
async function survey(client: KvorumClient, names: readonly string[]): Promise<Survey> {
  const ask = async (part: Part): Promise<Part & MoveActivity> => {
    const activity = await askForPart(client, part.name, () => client.moveActivity(part.name));
    if (activity.partitions !== part.view.partitions) throw splitMeanwhile(part.view.keyspace);
    return { ...part, ...activity };
  };
  const once = async (views: readonly KeyspaceView[]): Promise<Survey> => {
    const ordered = views.filter(({ engine }) => ENGINE_CAPABILITIES[engine as EngineName].order);
    // Without names, even one keyspace counts, since a MOVE may create its destination.
    if (names.length > 0 && ordered.length < 2) return { views, parts: [] };
    return { views, parts: await inBatches(ordered.flatMap(partsOf), ask) };
  };
  // Outside the retries, a wrong address or name fails at once.
  const listed = [await namedKeyspaces(client, names)];
  return await withRetries(RETRY_TIMEOUT_MS, async () => once(listed.pop() ?? (await namedKeyspaces(client, names))));
}

function partsOf(view: KeyspaceView): Part[] {
  const { keyspace, partitions } = view;
  return Array.from({ length: partitions }, (_, partition) => ({
    view,
    partition,
    name: partName(keyspace, partition, partitions),
  }));
}

/** Maps `parts` concurrently. No request is pending when it rejects. */
async function inBatches<T>(parts: readonly Part[], request: (part: Part) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < parts.length; at += REQUESTS_MAX) {
    const batch = parts.slice(at, at + REQUESTS_MAX).map(request);
    await Promise.allSettled(batch);
    results.push(...(await Promise.all(batch)));
  }
  return results;
}

/** Opens all snapshots. Resolves to null if a key was taken, or the partitions have changed, since `before`. */
async function attempt(
  client: KvorumClient,
  names: readonly string[],
  before: Survey,
  options: CutOptions,
): Promise<Cut | null> {
  const { directory = tmpdir(), optionsOf } = options;
  const { parts, views } = before;
  // Unlike the listing, this read is linearizable, so it shows a database that an earlier MOVE has created.
  const { keyspaces: settings } = await withRetries(RETRY_TIMEOUT_MS, () => client.backupSettings());
  const isListed = (name: string): boolean => views.some(({ keyspace }) => keyspace === name);
  if (names.length === 0 && !Object.keys(settings).every(isListed)) return null;
  const [responses, spool] = [new Map<string, Chunks>(), new Spool(directory)];
  const close = (): void => {
    for (const response of responses.values()) if (response instanceof Readable) response.destroy();
    spool.remove();
  };
  let isSound = false;
  try {
    await inBatches(parts, async ({ name, partition, view }) =>
      responses.set(name, await openPart(client, name, { ...optionsOf?.(view, partition), moving: true })),
    );
    isSound = stampOf(await survey(client, names)) === stampOf(before);
  } catch (error) {
    if (!isKvorumError(error) || error.code !== 'busy') throw error;
  } finally {
    if (!isSound) close();
  }
  if (!isSound) return null;
  // The first part is read at once, and needs no file.
  const [first] = views.flatMap(partsOf);
  const unread = new Map(
    Array.from(responses, ([name, chunks]) => [name, name === first?.name ? chunks : spool.add(chunks)]),
  );
  // A later snapshot cannot replace one of the cut. Only leaderless keyspaces, which have no MOVE, are queued.
  const isInCut = (keyspace: string): boolean => parts.some(({ view }) => view.keyspace === keyspace);
  const queue = await queued(
    client,
    views.filter(({ keyspace }) => !isInCut(keyspace)),
    options,
  );
  const read: Cut['read'] = (keyspace, part) => {
    if (!isInCut(keyspace)) return queue.read(part);
    const chunks = unread.get(part.name);
    if (!unread.delete(part.name)) throw splitMeanwhile(keyspace);
    return readPart(client, part.name, part.options, chunks);
  };
  const dispose = (): void => {
    close();
    queue[Symbol.dispose]();
  };
  return { views, settings, late: queue.late, read, confirm: () => Promise.resolve(), [Symbol.dispose]: dispose };
}
