/** A replica beside a peer of a release before the previous one, which is played by links that offer that release's protocol. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { silentLogger, type Logger } from '../../../src/base/logger.js';
import { PREVIOUS_RELEASE, releaseOf, type Release } from '../../../src/base/releases.js';
import { loadTopology } from '../../../src/config/load.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { readIdentity, writeIdentity } from '../../../src/storage/identity.js';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import { Server } from '../../cli/program.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { unpackArchive } from '../../compat/pinned/archive.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { PATIENCE_MS, until } from '../../fixtures/until.js';
import { at, FAST, N1, N2, node, type Node } from '../transport/tcp/harness.js';

const [RELEASE_0_1, RELEASE_0_2, RELEASE_0_9] = [releaseOf(3), releaseOf(6), releaseOf(14)];
const ADVICE = 'Stop the whole cluster and start it with 0.11, or upgrade it to 0.10 first, one replica at a time';

/** The place of n1 in a cluster of three. Only the peer ports are used. */
class Site {
  readonly dataDir: string;
  readonly dir: string;
  cluster = 'demo';
  readonly #t: Test;
  readonly #ports: readonly number[];

  private constructor(t: Test, ports: readonly number[]) {
    this.#t = t;
    this.#ports = ports;
    this.dataDir = join(testDirectory(t), 'data');
    this.dir = join(this.dataDir, 'n1');
  }

  /** With a release, n1 has the directory of its pinned cluster. */
  static async create(t: Test, release?: Release): Promise<Site> {
    const site = new Site(t, await portsBelowEphemeral(4));
    if (release === undefined) return site;
    unpackArchive(`clusters/${release.commit}`, join(site.dataDir, '..'));
    const found = assertDefined(readIdentity(nodeFileSystem, site.dir), 'the recording has n1');
    site.cluster = found.cluster;
    // The recorded addresses are not this test's. The address book has n2 where no topology has it.
    const addresses = found.addresses?.map((entry) => {
      const peer = site.address(entry.statement.id === N2 ? 3 : 2);
      return { ...entry, statement: { ...entry.statement, current: { ...entry.statement.current, peer } } };
    });
    if (addresses !== undefined) writeIdentity(nodeFileSystem, site.dir, { ...found, addresses });
    return site;
  }

  port(place: number): number {
    return this.#ports[place] ?? 0;
  }

  address(place: number): string {
    return `127.0.0.1:${this.port(place)}`;
  }

  get text(): string {
    const replicas = ['n1', 'n2', 'n3'].map((id, place) => ({ id, peer: this.address(place) }));
    return JSON.stringify({ cluster: this.cluster, dataDir: this.dataDir, replicas });
  }

  /** Starts the links of n2, which dial n1. */
  peer({ protocol: max }: Release, place = 1, cluster = this.cluster): Promise<Node> {
    const listen = { host: '127.0.0.1', port: this.#ports[place] ?? 0 };
    // The harness' short timeout would close the inquiry of a replica that runs in another, slower process.
    const timings = { ...FAST, handshakeTimeoutMs: PATIENCE_MS };
    return node(this.#t, N2, {
      cluster,
      listen,
      timings,
      versions: { min: 3, max },
      peers: [at(this.#ports[0] ?? 0, N1)],
    });
  }

  async start(logger: Logger = silentLogger): Promise<ReplicaNode> {
    const { topology } = loadTopology({ text: this.text });
    const started = await startNode({ topology, replica: N1, incarnation: Date.now(), logger });
    this.#t.teardown(() => started.close());
    return started;
  }

  /** The name, time of change and content of everything in the directory. */
  state(): readonly string[] {
    return ['.', ...readdirSync(this.dataDir, { recursive: true, encoding: 'utf8' })].sort().map((name) => {
      const stats = statSync(join(this.dataDir, name));
      const content = stats.isFile() ? readFileSync(join(this.dataDir, name)) : '';
      return `${name} ${stats.mtimeMs} ${createHash('sha256').update(content).digest('hex')}`;
    });
  }

  refusal({ name }: Release): string {
    const gap = `replica n2 runs Kvorum ${name}, and replica n1 runs 0.11, which needs peers of 0.10 or later`;
    return `${this.dir} is left unchanged: ${gap}. ${ADVICE}`;
  }
}

for (const release of [RELEASE_0_1, RELEASE_0_2, RELEASE_0_9]) {
  t.test(`beside a peer of ${release.name}, its directory is left unchanged`, async (t) => {
    const site = await Site.create(t, release);
    // Only the address book of 0.8 leads to the peer.
    const old = await site.peer(release, release === RELEASE_0_9 ? 3 : 1);
    const before = site.state();
    await t.rejects(site.start(), { code: exactly('peer_too_old'), message: exactly(site.refusal(release)) });
    t.strictSame(site.state(), before);
    t.strictSame(old.recorder.links, []);
  });
}

t.test('`kvorum start` exits with the advice, and creates no directory for an empty replica', async (t) => {
  const site = await Site.create(t);
  await site.peer(RELEASE_0_9);
  const cwd = join(site.dataDir, '..');
  writeFileSync(join(cwd, 'kvorum.yaml'), site.text);
  const server = new Server([join(cwd, 'kvorum.yaml'), '--replica', 'n1']);
  t.teardown(() => server.kill());
  const started = server.ready().then(() => 'the replica has started');
  t.equal(await started.catch(() => server.ended()), 3);
  const { stderr } = server;
  t.ok(stderr.replaceAll(/\s+/g, ' ').includes(site.refusal(RELEASE_0_9)), stderr);
  t.equal(existsSync(site.dir), false);
});

t.test('an empty directory waits for an older peer that is slow to answer', async (t) => {
  const site = await Site.create(t);
  await site.peer(RELEASE_0_9, 3);
  // The relay at the address of n2 holds the inquiry back for longer than the wait for a dead host.
  const relay = createServer((socket) => {
    const later = setTimeout(() => pipeline(socket, connect(site.port(3), '127.0.0.1'), socket, () => undefined), 1200);
    socket.on('error', () => clearTimeout(later));
  });
  await once(relay.listen(site.port(1), '127.0.0.1'), 'listening');
  t.teardown(() => void relay.close());
  await t.rejects(site.start(), { code: exactly('peer_too_old') });
});

t.test('a peer of the previous release, or an old replica of another cluster, is no obstacle', async (t) => {
  for (const [release, cluster] of [
    [PREVIOUS_RELEASE, 'demo'],
    [RELEASE_0_1, 'other'],
  ] as const) {
    const site = await Site.create(t);
    const peer = await site.peer(release, 1, cluster);
    t.equal((await site.start()).replica.failure, null);
    t.strictSame(
      peer.log.filter(({ fields }) => fields['reason'] === 'wrong_recipient'),
      [],
      'the inquiry is not logged as a fault',
    );
  }
});

t.test('an older peer that appears later is refused, and both sides are told what to do', async (t) => {
  const site = await Site.create(t);
  const details: unknown[] = [];
  const error: Logger['error'] = (_event, fields) => void details.push(fields?.['detail']);
  const { replica, router } = await site.start({ ...silentLogger, error });
  const old = await site.peer(RELEASE_0_9);
  const text =
    'replica n2 runs Kvorum 0.9, and replica n1 runs 0.11, which needs peers of 0.10 or later: ' +
    'stop all replicas that are older than 0.10, then start them with 0.11';
  await until('the refusal of n2', () => old.log.some(({ fields }) => fields['detail'] === text));
  await until('the refusal of n1', () => details.length > 0);
  t.strictSame(details, [text]);
  t.hasStrict(
    router.readiness().find(({ name }) => name === 'admission'),
    { detail: text },
  );
  t.equal(replica.failure, null);
});
