import { closeSync, existsSync, fstatSync, mkdirSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { rmSync, statSync, writeFileSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { TestCluster } from '../test-cluster.js';
import { logged, systemLeader, type Logged } from './logged.js';

const QUORUM = { reads: 'quorum', writes: 'quorum' };
const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1 },
  likes: { engine: 'lww', ...QUORUM },
  carts: { engine: 'causal', ...QUORUM },
};
const NAMES = Object.keys(KEYSPACES);
const SYSTEM = '~system';
/** The pause between the rounds of the reader, which bounds the test's processor time. */
const PAUSE_MS = 300;
const REPAIR_EVENTS = ['damage_found', 'damage_repaired', 'group_rebuilt', 'log_segment_removed'] as const;

type Harm = 'flipped byte' | 'deleted file' | 'deleted directory';
type Role = 'leader' | 'follower';
type State = 'running' | 'stopped';

interface Kind {
  readonly harms: readonly Harm[];
  /** The paths of such files in a data directory. */
  files(dir: string): readonly string[];
  /** The offset of the byte to flip. Default: a third into the content, which is not the WAL's last batch. */
  readonly offset?: (bytes: Buffer) => number;
  /** Whether each group's state is too large for its manifest. */
  readonly hasTables?: boolean;
  /** Whether the WAL is compacted, so that the checkpoints hold the only copy of the older keys. */
  readonly isCompacted?: boolean;
  readonly isOfSystem?: boolean;
}

const FILE_HARMS: readonly Harm[] = ['flipped byte', 'deleted file'];

function filesIn(dir: string, name: RegExp): readonly string[] {
  return readdirSync(dir)
    .filter((each) => name.test(each))
    .sort()
    .map((each) => join(dir, each));
}

const segmentsOf = (dir: string): readonly string[] => filesIn(join(dir, 'log'), /^segment-.*\.log$/);
const checkpointOf = (dir: string, keyspace: string): string => join(dir, 'checkpoint', `${keyspace}%2F0`);
const manifestsOf = (dir: string): readonly string[] => NAMES.map((name) => join(checkpointOf(dir, name), 'MANIFEST'));
const tablesOf = (dir: string): readonly string[] =>
  NAMES.flatMap((name) => filesIn(checkpointOf(dir, name), /\.run$/));

/** The files that hold a replica's state. damage.test.ts has the data blocks of tables, which clients read. */
const KINDS: Readonly<Record<string, Kind>> = {
  IDENTITY: { harms: FILE_HARMS, files: (dir) => [join(dir, 'IDENTITY')] },
  'the active segment': { harms: FILE_HARMS, files: (dir) => segmentsOf(dir).slice(-1) },
  'the oldest segment': { harms: FILE_HARMS, files: (dir) => segmentsOf(dir).slice(0, 1) },
  'all segments': { harms: ['deleted directory'], files: segmentsOf },
  'a manifest of tables': { harms: FILE_HARMS, files: manifestsOf, hasTables: true, isCompacted: true },
  'a manifest that holds its state': { harms: FILE_HARMS, files: manifestsOf, isCompacted: true },
  'a manifest whose log is complete': { harms: FILE_HARMS, files: manifestsOf },
  'the manifest of the system group': {
    harms: FILE_HARMS,
    files: (dir) => [join(checkpointOf(dir, SYSTEM), 'MANIFEST')],
    isOfSystem: true,
  },
  'the index of a table': {
    harms: ['flipped byte', 'deleted directory'],
    files: tablesOf,
    offset: ({ length }) => length - 1,
    hasTables: true,
    isCompacted: true,
  },
};

/** Changes the file in place, as a disk would. */
function flip(path: string, offsetIn: Kind['offset'] = (bytes) => Math.floor(bytes.findLastIndex(Boolean) / 3)): void {
  const bytes = readFileSync(path);
  const at = Math.max(0, offsetIn(bytes));
  const file = openSync(path, 'r+');
  writeSync(file, Uint8Array.of((bytes[at] ?? 0) ^ 1), 0, 1, at);
  closeSync(file);
}

/** A cluster with a keyspace of each engine, and the values that it has acknowledged. */
class Subject {
  readonly cluster: TestCluster;
  readonly #values = new Map<string, string>();
  readonly #victims: string[] = [];

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  static async start(t: Test, { hasTables, isCompacted }: Partial<Kind>): Promise<Subject> {
    const sizes = { checkpointBytes: 262_144, segmentBytes: 262_144, ...(isCompacted === true && { retainBytes: 0 }) };
    const storage = { ...sizes, cacheBytes: 0, compression: 'none' };
    const settings = { keyspaces: KEYSPACES, storage, repair: { auto: true }, log: { level: 'info' } };
    const subject = new Subject(await TestCluster.start(t, { settings }));
    // Creating a keyspace makes the system group write a checkpoint.
    await subject.cluster.client('n1').createKeyspace('created', { engine: 'raft' });
    for (let at = 0; at < 4; at++) await subject.write(`old-${at}`, hasTables === true ? 50_000 : 0);
    return subject;
  }

  dirOf(id: string): string {
    return join(this.cluster.dataDir, id);
  }

  async #put(path: string, value: string): Promise<void> {
    await retryUntil(`a write of ${path}`, async () => {
      const { status, text } = await this.cluster.ask('n1', 'PUT', path, { value });
      if (status >= 300) throw new Error(text);
      return true;
    });
  }

  async write(key = `key-${this.#values.size}`, bytes = 0): Promise<void> {
    for (const path of NAMES.map((name) => `/keyspaces/${name}/kv/${key}`)) {
      await this.#put(path, path.padEnd(bytes));
      this.#values.set(path, path.padEnd(bytes));
    }
  }

  /** Writes until each group has flushed twice and the WAL has sealed segments, without growing the state. */
  async flush(): Promise<void> {
    for (const name of NAMES)
      for (let round = 0; round < 12; round++) {
        const path = `/keyspaces/${name}/kv/padding`;
        await this.#put(path, '.'.repeat(50_000));
        await this.cluster.ask('n1', 'DELETE', path);
      }
  }

  /** The replica that leads all keyspaces, or the system group; or one that does not. Each takes its turn. */
  async victim(role: Role, isOfSystem = false): Promise<string> {
    const { cluster } = this;
    const uses = (id: string): number => this.#victims.filter((each) => each === id).length;
    const [first = '', second = ''] = cluster.ids.toSorted((one, other) => uses(one) - uses(other));
    let leader = role === 'leader' ? first : second;
    if (isOfSystem) leader = systemLeader(cluster);
    else for (const keyspace of ['default', 'feed']) await this.#lead(leader, keyspace);
    const victim = role === 'leader' ? leader : first === leader ? second : first;
    this.#victims.push(victim);
    return victim;
  }

  async #lead(id: string, keyspace: string): Promise<void> {
    await retryUntil(`${id} leads ${keyspace}`, async () => {
      if ((await this.cluster.leader(keyspace)).id === id) return true;
      await this.cluster.client(id).transferLeader(id, keyspace);
      return undefined;
    });
  }

  /** The wrong answers of a replica; with `mayFail`, an error of the server is none. */
  async wrongAt(id: string, paths: readonly string[], query = '', mayFail = false): Promise<readonly string[]> {
    const wrong: string[] = [];
    for (const path of paths) {
      const answer = await this.cluster.ask(id, 'GET', `${path}${query}`).catch((error: unknown) => {
        return { status: 500, body: { value: null }, text: String(error) };
      });
      if (answer.body.value !== this.#values.get(path) && !(mayFail && answer.status >= 500))
        wrong.push(`${path} at ${id}: ${answer.text.slice(0, 200)}`);
    }
    return wrong;
  }

  /** Reads the oldest and the newest keys at all replicas while `task` runs. Resolves to the wrong answers. */
  async readDuring(task: () => Promise<void>, mayFail: boolean): Promise<readonly string[]> {
    const all = [...this.#values.keys()];
    const paths = [...all.slice(0, NAMES.length), ...all.slice(-NAMES.length)];
    const state = { isDone: false };
    const read = async (id: string): Promise<readonly string[]> => {
      const wrong: string[] = [];
      for (; !state.isDone; await sleep(PAUSE_MS)) wrong.push(...(await this.wrongAt(id, paths, '', mayFail)));
      return wrong;
    };
    const reading = Promise.all(this.cluster.ids.map(read));
    await task().finally(() => (state.isDone = true));
    return (await reading).flat();
  }

  /** Resolves when all replicas are ready, and this one has no repair left and every value in its own copies. */
  async whole(id: string): Promise<void> {
    await this.cluster.ready();
    await retryUntil(`whole copies at ${id}`, async () => {
      const { warnings } = await this.cluster.status(id);
      const open = warnings.filter(({ name }) => name.startsWith('cop')).map(({ detail }) => detail);
      const [lack] = open.length > 0 ? open : await this.wrongAt(id, [...this.#values.keys()], '?consistency=one');
      if (lack !== undefined) throw new Error(lack);
      return true;
    });
  }

  /** Checks that a crash now finds sound files, which hold all values. */
  async survivesCrash(t: Test, id: string): Promise<void> {
    const damage = (): number => logged(this.cluster, id, 'damage_found', 'data_dir_set_aside').length;
    await this.cluster.kill(id);
    const before = damage();
    await this.cluster.start(id);
    await this.whole(id);
    t.equal(damage(), before, 'the next start finds no damage');
  }
}

/** Harms the files. The returned function tells whether the replica has replaced or retired all of them since. */
function harmFiles(t: Test, subject: Subject, id: string, kind: Kind, harm: Harm, state: State): () => boolean {
  const paths = kind.files(subject.dirOf(id));
  t.ok(paths.length > 0, 'there are such files');
  const events = (): readonly Logged[] => logged(subject.cluster, id, ...REPAIR_EVENTS);
  const before = events().length;
  // The descriptors keep a new file from getting the inode of a harmed one.
  const files = paths.map((path) => ({ path, fd: openSync(path, 'r') }));
  t.teardown(() => files.forEach(({ fd }) => closeSync(fd)));
  for (const path of paths) {
    if (harm === 'flipped byte') flip(path, kind.offset);
    else rmSync(harm === 'deleted file' ? path : dirname(path), { force: true, recursive: true });
  }
  const has = (name: (typeof REPAIR_EVENTS)[number], path: string): boolean =>
    events()
      .slice(before)
      .filter(({ event }) => event === name)
      .some(({ file, group }) => file === path || path.includes(`/${encodeURIComponent(String(group))}/`));
  // Log compaction may retire a deleted segment before the scrubber misses it. The WAL then begins after that segment.
  const isCompacted = (path: string): boolean =>
    has('log_segment_removed', path) && !has('damage_found', path) && (segmentsOf(subject.dirOf(id))[0] ?? '') > path;
  const isRepaired = (path: string): boolean =>
    has('damage_repaired', path) || has('group_rebuilt', path) || isCompacted(path);
  return () =>
    files.every(({ fd, path }) =>
      harm === 'flipped byte'
        ? statSync(path, { throwIfNoEntry: false })?.ino !== fstatSync(fd).ino
        : state === 'stopped' || existsSync(path) || isRepaired(path),
    );
}

async function repairs(t: Test, subject: Subject, kind: Kind, harm: Harm, role: Role, state: State): Promise<void> {
  const { cluster } = subject;
  await subject.flush();
  const id = await subject.victim(role, kind.isOfSystem);
  await subject.write();
  const failures = logged(subject.cluster, id, 'replica_failed', 'replica_crashed').length;
  if (state === 'stopped') await cluster.kill(id);
  const wrong = await subject.readDuring(async () => {
    const isReplaced = harmFiles(t, subject, id, kind, harm, state);
    if (state === 'stopped') await cluster.start(id);
    await subject.write();
    await retryUntil('sound files', isReplaced);
    await subject.whole(id);
  }, state === 'stopped');
  t.strictSame(wrong, [], 'no wrong answer');
  if (state === 'running')
    t.equal(
      logged(subject.cluster, id, 'replica_failed', 'replica_crashed').length,
      failures,
      'the replica keeps running',
    );
  await subject.survivesCrash(t, id);
  t.strictSame(
    cluster.ids.flatMap((each) => logged(cluster, each, 'replica_crashed')),
    [],
  );
}

for (const [name, kind] of Object.entries(KINDS)) {
  t.test(`damage to ${name} is repaired`, async (t) => {
    const subject = await Subject.start(t, kind);
    for (const harm of kind.harms)
      for (const state of ['running', 'stopped'] as const)
        for (const role of ['follower', 'leader'] as const)
          await t.test(`${harm} at the ${state} ${role}`, (t) => repairs(t, subject, kind, harm, role, state));
  });
}

/** The files that hold no state. Those that only a past event leaves are made up, and so are damaged from the start. */
function expendableFiles(dir: string): readonly string[] {
  const [segment = ''] = segmentsOf(dir);
  const relics = [
    'lost-writes/epoch-1-1-1.log',
    'IDENTITY.before-recover',
    'set-aside/20200101T000000.000Z-all/REASON',
  ];
  const made = [...relics.map((name) => join(dir, name)), `${segment}.torn-1`];
  for (const path of made) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'nonsense');
  }
  return [...made, ...filesIn(dir, /^(LOCK.*|CLOCK|RESERVE)$/), ...filesIn(join(dir, 'log'), /^newest-/)];
}

t.test('damage to the files that hold no state needs no repair', async (t) => {
  const subject = await Subject.start(t, {});
  const { cluster } = subject;
  await subject.flush();
  for (const harm of FILE_HARMS)
    for (const state of ['running', 'stopped'] as const)
      for (const role of ['follower', 'leader'] as const)
        await t.test(`${harm} at the ${state} ${role}`, async (t) => {
          const id = await subject.victim(role);
          const dir = subject.dirOf(id);
          const made = ['CLOCK', 'RESERVE'].map((name) => join(dir, name));
          await retryUntil('CLOCK and RESERVE', () => made.every(existsSync));
          if (state === 'stopped') await cluster.kill(id);
          for (const path of expendableFiles(dir)) {
            if (harm === 'deleted file') rmSync(path);
            else flip(path, ({ length }) => Math.min(length - 1, 149)); // In LOCK.mdb, that is the number of pages.
          }
          await cluster.startAll();
          await subject.write();
          await subject.whole(id);
          await subject.survivesCrash(t, id);
          t.strictSame(
            logged(subject.cluster, id, 'damage_found', 'data_dir_set_aside', 'replica_failed', 'replica_crashed'),
            [],
          );
        });
});
