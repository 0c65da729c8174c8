import type { SimProcess } from '../../world/types.js';
import { engineOf, scripted, type Scene, type Steps } from './script.js';
import type { Nemesis } from './stage.js';

/** The latency of a single slow fsync, which outlasts a round trip and a checkpoint. */
const SLOW_SYNC_MS = 400;
const RESTART_MS = 2;

const termOf = (process: SimProcess): number => engineOf(process)?.term ?? 0;
const lastOf = (process: SimProcess): number => engineOf(process)?.lastIndex ?? 0;
const commitOf = (process: SimProcess): number => engineOf(process)?.commitIndex ?? 0;
const persistedOf = (process: SimProcess): number => engineOf(process)?.persistedIndex ?? 0;
const leads = (process: SimProcess): boolean => engineOf(process)?.role === 'leader';

/** Makes the leader append an entry, and returns its index. */
function* append(scene: Scene, leader = scene.leader, bytes?: number): Generator<() => boolean, number, void> {
  const index = lastOf(leader) + 1;
  scene.write(leader, bytes);
  yield () => lastOf(leader) >= index;
  return index;
}

/** Lengthens the leader's log by up to `entries`, one in each turn. */
function* lengthen(scene: Scene, entries: number): Steps {
  for (let count = 0; count < entries && leads(scene.leader); count++) {
    scene.write(scene.leader);
    yield scene.elapsed(1);
  }
}

/** Waits until another leader has committed an entry of its own term, and returns that leader. */
function* succession(scene: Scene): Generator<() => boolean, SimProcess, void> {
  yield () => scene.successor() !== null;
  const successor = scene.successor() ?? scene.leader;
  const index = lastOf(successor);
  yield () => commitOf(successor) >= index;
  return successor;
}

/** Leaves `process` with a slow fsync in flight. Its later I/O is as fast as before. */
function* slowSync(scene: Scene, process: SimProcess): Steps {
  const { disk } = process;
  yield () => disk.busySinceMs === null;
  const { heartbeatMs } = scene.stage.world.topology.timing;
  scene.stage.slowDisk(process, { syncMeanMs: SLOW_SYNC_MS, slowTail: 0 }, heartbeatMs);
  const index = yield* append(scene);
  yield () => lastOf(process) >= index && disk.faults.syncMeanMs !== SLOW_SYNC_MS;
}

/** Waits until the other members have started a later term, while the leader's requests do not reach them. */
function* campaign(scene: Scene): Steps {
  const term = termOf(scene.leader);
  yield () => scene.others.some((each) => termOf(each) > term);
}

/**
 * Interleavings that independent faults rarely produce, scripted step by step like the tests of etcd/raft. The steps
 * wait for states and not for times, so they work at any pace.
 */
export const DIRECTED_NEMESES: readonly Nemesis[] = [
  // A deposed leader has the longest log but lacks its successor's commit, and only it can reach a majority. It must
  // lose the election (Raft paper §5.4.1).
  scripted('longest-log-returns', ['partition'], { entries: [8, 24] }, function* (scene, { entries }) {
    const { leader, others } = scene;
    scene.separate([leader]);
    yield* lengthen(scene, entries);
    const successor = yield* succession(scene);
    scene.heal();
    scene.separate([successor]);
    scene.cut(others, others);
    const term = termOf(successor);
    yield () => termOf(leader) >= term;
    yield () => termOf(leader) > term;
    yield () => leads(leader);
  }),
  // Old responses reach a leader while its successor is being elected, and then nothing does. They must neither
  // confirm later reads nor extend the lease (rules L2, L4, Q6).
  scripted('stale-answers', ['partition'], {}, function* (scene) {
    const { leader, others } = scene;
    scene.hold(others);
    yield scene.elapsed(2 * scene.stage.world.topology.timing.heartbeatMs);
    scene.cut([leader], others);
    yield* campaign(scene);
    scene.hold([]);
    yield scene.elapsed(1);
    scene.cut(others, [leader]);
    yield () => !leads(leader);
  }),
  // The leader hands over and does not learn that the transfer has succeeded (rule L5).
  scripted('unnoticed-transfer', ['transfer', 'partition'], {}, function* (scene) {
    const { leader, others, stage } = scene;
    stage.operator.transfer(others[0]);
    yield* campaign(scene);
    scene.separate([leader]);
    yield* succession(scene);
  }),
  // The leader sleeps through an election and wakes with no news of it (rule L6).
  scripted('overslept-election', ['pause', 'partition'], {}, function* (scene) {
    const { leader, stage } = scene;
    scene.separate([leader]);
    stage.pause(leader, 4 * stage.world.topology.timing.electionTimeoutMs[1]);
    yield* succession(scene);
    leader.resume();
    yield () => !leads(leader);
  }),
  // The voters that confirm the lease restart just before a partitioned member asks for their votes (rule E9).
  scripted('restart-in-lease', ['crash', 'partition'], {}, function* (scene) {
    const { leader, stage } = scene;
    const [apart, ...voters] = scene.others;
    scene.separate([leader], [apart]);
    yield () => engineOf(apart)?.role === 'pre-candidate';
    yield scene.elapsed(0.8 * stage.world.topology.timing.electionTimeoutMs[0]);
    scene.separate([leader]);
    for (const voter of voters) stage.crash(voter, 'nothing', RESTART_MS);
    yield () => !leads(leader);
  }),
  // During a joint membership, half of the old voters and the leader are cut off. The rest are a majority of the new
  // voters only (rule C5). A replacement passes through an even number of old voters in one of its two changes.
  scripted('split-joint', ['membership', 'partition'], {}, function* (scene) {
    const { leader, others, stage } = scene;
    const outgoing = (process: SimProcess): readonly string[] =>
      process.member?.raft.membership.membership.outgoing ?? [];
    stage.operator.replace(others[0]);
    yield () => outgoing(leader).length > 0 && outgoing(leader).length % 2 === 0;
    const half = [leader, ...others].slice(0, outgoing(leader).length / 2);
    const rest = stage.members().filter((each) => !half.includes(each));
    scene.cut(rest, half);
    yield () => rest.every((each) => outgoing(each).length > 0);
    scene.cut(half, rest);
    yield () => scene.successor() !== null;
  }),
  // A partitioned leader appends a membership that its successor overwrites (rule M2).
  scripted('overwritten-change', ['membership', 'partition'], {}, function* (scene) {
    const { leader, others, stage } = scene;
    scene.separate([leader]);
    stage.operator.remove(others[0]);
    yield* succession(scene);
  }),
  // The operator asks a new leader for a change before its first entry is committed (rule M1).
  scripted('change-at-election', ['membership', 'partition', 'disk'], {}, function* (scene) {
    const { leader, others, stage } = scene;
    const { heartbeatMs } = stage.world.topology.timing;
    scene.separate([leader]);
    yield () => scene.successor() !== null;
    for (const each of others) stage.slowDisk(each, { syncMeanMs: SLOW_SYNC_MS, slowTail: 0 }, heartbeatMs);
    yield scene.elapsed(2 * heartbeatMs);
    stage.operator.remove(leader);
  }),
  // The operator adds a replica again as soon as its removal is committed (rule M3).
  scripted('remove-and-add', ['membership'], {}, function* ({ others: [victim], stage }, _options, prng) {
    if (stage.members().length > 2) stage.operator.remove(victim);
    yield () => !stage.members().includes(victim);
    stage.operator.addAgain(prng);
  }),
  // An entry is on the disks of the leader and of the newest voter only. That disk is wiped and the leader is cut off,
  // so the lagging voters must not win an election with the wiped one's vote (rule M4).
  scripted('wipe-joined-voter', ['wipe', 'crash', 'partition', 'membership'], {}, function* (scene) {
    const { leader, stage } = scene;
    const victim = stage.members().findLast((each) => each !== leader) ?? leader;
    scene.separate(
      [leader],
      scene.others.filter((each) => each !== victim),
    );
    const index = yield* append(scene);
    yield () => commitOf(leader) >= index;
    if (!stage.atlas.claim(victim)) return;
    scene.separate([leader]);
    stage.crash(victim, 'nothing', RESTART_MS);
    victim.wipe();
    yield () => scene.successor() !== null;
  }),
  // The same with a disk that lies about the fsync of that entry and then loses power (rule R1).
  scripted('lie-in-quorum', ['lost-sync', 'partition'], {}, function* (scene) {
    const { leader, stage } = scene;
    const [liar, ...lagging] = scene.others;
    scene.separate([leader], lagging);
    yield () => persistedOf(liar) === lastOf(leader) && liar.disk.busySinceMs === null;
    const index = lastOf(leader) + 1;
    stage.atlas.loseSync(liar, () => scene.cut([leader], [liar]));
    yield* append(scene);
    yield () => commitOf(leader) >= index;
    scene.separate([leader]);
    stage.crash(liar, 'unsynced', RESTART_MS);
    yield () => scene.successor() !== null;
  }),
  // The leader applies an entry that only its followers have synced, and writes a checkpoint (rule S7).
  scripted('checkpoint-before-sync', ['disk', 'checkpoint'], {}, function* (scene) {
    const { leader } = scene;
    yield* slowSync(scene, leader);
    yield () => (engineOf(leader)?.appliedIndex ?? 0) > persistedOf(leader);
    leader.checkpoint();
  }),
  // A partitioned leader's entries are overwritten while their fsync is in flight (rule R5). The partition must end
  // before the successor's first append. A lost append is repeated only after a response, which waits for that fsync.
  scripted('overwritten-in-sync', ['disk', 'partition'], {}, function* (scene) {
    scene.separate([scene.leader]);
    yield* slowSync(scene, scene.leader);
    yield* lengthen(scene, 16);
    yield* campaign(scene);
  }),
  // A process is killed with an entry in the page cache only, recovers it, and then loses power (rule W8).
  scripted('kill-then-power', ['crash', 'power'], {}, function* (scene) {
    const {
      others: [victim],
      stage,
    } = scene;
    yield* slowSync(scene, victim);
    stage.crash(victim, 'nothing', RESTART_MS);
    yield () => victim.state === 'running';
    stage.crash(victim, 'unsynced', RESTART_MS);
  }),
  // An fsync fails, the restarted process recovers the entry from the page cache, and then the power fails (rule F1).
  scripted('error-then-power', ['disk', 'crash', 'power'], {}, function* (scene) {
    const [victim] = scene.others;
    yield () => victim.disk.busySinceMs === null;
    victim.disk.failNext(2, 'EIO'); // The write succeeds.
    yield* append(scene, scene.leader, 2048);
    yield () => victim.state !== 'running';
    yield () => victim.state === 'running';
    scene.stage.crash(victim, 'unsynced', RESTART_MS);
  }),
  // A replica falls behind the start of the log and gets a snapshot, which conflicts with its entries if it led. The
  // power fails as soon as the snapshot is installed (rules S3, S5).
  scripted(
    'power-after-install',
    ['partition', 'power', 'checkpoint'],
    { target: ['leader', 'follower'], loss: ['unsynced', 'sectors'] },
    function* (scene, { loss, target }) {
      const { stage } = scene;
      const victim = target === 'leader' ? scene.leader : scene.others[0];
      scene.separate([victim]);
      const leader = target === 'leader' ? yield* succession(scene) : scene.leader;
      for (let round = 0; round < 16 && (engineOf(leader)?.firstIndex ?? 0) <= lastOf(victim) + 1; round++) {
        const index = yield* append(scene, leader, 2048);
        yield () => commitOf(leader) >= index;
        leader.checkpoint();
      }
      const withinMs = 4 * stage.world.topology.timing.electionTimeoutMs[1];
      stage.once('installed', withinMs, (process) => stage.crash(process, loss, RESTART_MS));
    },
  ),
];
