import { statSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { open, type Database, type RootDatabase } from 'lmdb';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { isError, messageOf } from '../../base/errors/is-error.js';
import { decodeMark } from '../checkpoint/mark.js';
import { errorCode } from '../file-system.js';
import { checkLmdbFile } from '../lock/lmdb-file.js';
import { reserveLockFile } from '../lock/lock-file.js';
import type { Pair } from '../runs/version.js';
import type { CheckpointMark } from '../storage.js';
import { checkAddressSpace } from './address-space.js';
import { damaged, openRecord } from './record.js';

const MARK_KEY = 'mark';
/** The lowest possible key, since keys are never empty. */
const FIRST_KEY = '\0';

/** Keys are byte strings: one character is one byte, and LMDB compares bytes. */
const ENCODING = {
  encoding: 'binary',
  keyEncoder: {
    writeKey: (key: string, target: Buffer, at: number): number => at + target.write(key, at, 'latin1'),
    readKey: (source: Buffer, start: number, end: number): string => source.toString('latin1', start, end),
  },
} as const;

type Statistics = Readonly<Record<'entryCount' | 'pageSize' | 'treeLeafPageCount' | 'overflowPages', number>>;

/** The checkpoint in an LMDB file, which has the databases `state.2` (the pairs, see record.ts) and `mark`. */
export interface LmdbCheckpoint {
  /** Null in the empty file that 0.1 created for a group without a checkpoint. */
  readonly mark: CheckpointMark | null;
  /** The size of the file, and of the pages that hold its pairs. */
  readonly fileBytes: number;
  readonly liveBytes: number;
  /** All pairs in key order. */
  readonly pairs: () => Iterable<Pair>;
}

/** Lends the checkpoint at `path` to `use`. Rejects with checkpoint_corrupt if the file is damaged, also from `pairs`. */
export async function readLmdb<T>(path: string, use: (checkpoint: LmdbCheckpoint) => T | Promise<T>): Promise<T> {
  const root = guarded(path, () => openFile(path));
  try {
    return await use(guarded(path, () => checkpointIn(path, root)));
  } finally {
    await root.close();
  }
}

function openFile(path: string): RootDatabase {
  const wrong = checkLmdbFile(path);
  if (wrong !== null) throw new KvorumError('checkpoint_corrupt', `${path} cannot be opened: ${wrong}`);
  const mapSize = statSync(path).size;
  checkAddressSpace(path, mapSize);
  reserveLockFile(path);
  return open({ ...ENCODING, path, noSubdir: true, readOnly: true, mapSize, maxDbs: 2 });
}

function checkpointIn(path: string, root: RootDatabase): LmdbCheckpoint {
  // A crash right after the file's creation has left it without databases.
  const openDatabase = (name: string): Database<Buffer, string> | undefined => root.openDB(name, ENCODING);
  const [state, marks] = [openDatabase('state.2'), openDatabase('mark')];
  const record = marks?.getBinary(MARK_KEY);
  const mark = record === undefined ? null : decodeMark(openRecord(path, MARK_KEY, record));
  const statistics = state?.getStats() as Statistics | undefined;
  const { entryCount = 0, overflowPages = 0, pageSize = 0, treeLeafPageCount = 0 } = statistics ?? {};
  if (mark === null && entryCount > 0) throw damaged(path, MARK_KEY, 'is missing');
  if (mark !== null && state === undefined) throw new KvorumError('checkpoint_corrupt', `${path} has lost its pairs`);
  return {
    mark,
    fileBytes: statSync(path).size,
    liveBytes: pageSize * (treeLeafPageCount + overflowPages),
    pairs: () => (state === undefined ? [] : checkedPairs(path, state, entryCount)),
  };
}

/** LMDB's pages have no checksums, so the order and the number of the records are verified too. */
function* checkedPairs(path: string, state: Database<Buffer, string>, expected: number): Generator<Pair, void> {
  let previous = '';
  let count = 0;
  try {
    for (const { key, value } of state.getRange({ start: FIRST_KEY })) {
      if (key <= previous) throw damaged(path, key, 'is out of order');
      previous = key;
      count++;
      yield [key, openRecord(path, key, value)];
    }
  } catch (error) {
    throw classified(path, error);
  }
  if (count !== expected) {
    throw new KvorumError('checkpoint_corrupt', `${path}: ${count} records where ${expected} belong`);
  }
}

function guarded<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw classified(path, error);
  }
}

/** An errno is a failure of the machine. LMDB's own errors, such as a wrong page type, have negative codes or none. */
function classified(path: string, error: unknown): KvorumError {
  if (isKvorumError(error)) return error;
  const errno = isError(error) && 'code' in error && typeof error.code === 'number' ? error.code : 0;
  const code = getSystemErrorMap().get(-errno)?.[0] ?? errorCode(error);
  const detail = `${path} cannot be read: ${messageOf(error)}`;
  if (!/^E[A-Z]+$/.test(code)) return new KvorumError('checkpoint_corrupt', detail, { cause: error });
  return new KvorumError('storage_failed', detail, {
    cause: Object.assign(new Error(code, { cause: error }), { code }),
  });
}
