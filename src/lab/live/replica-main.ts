import { randomInt } from 'node:crypto';
import { readSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { systemClock } from '../../base/clock.js';
import { createPrng } from '../../base/prng.js';
import { systemScheduler } from '../../base/scheduler.js';
import { runBundle } from '../../host/bundle.js';
import type { ReplicaStart, ReplicaToHost } from '../../host/messages.js';
import type * as replicaThread from '../../host/replica-thread.js';
import { sockets } from '../../transport/tcp/sockets.js';
import { CORRUPTED_GROUP } from './disk-faults.js';
import { FaultyNetwork } from './network.js';
import type { Conditions, FromReplica, ToReplica } from './replica-process.js';
import { GcModes } from '../../host/gc-modes.js';

/**
 * The entry point of a lab replica's process: the production replica, on a network and a clock that the lab controls.
 */

const STDIN = 0;

const network = new FaultyNetwork({
  inner: sockets,
  clock: systemClock,
  scheduler: systemScheduler,
  prng: createPrng(randomInt(2 ** 31)),
});
let clockOffsetMs = 0;
/** The lab's temporary directory; null before the start. */
let labDirectory: string | null = null;
let thread: ReturnType<typeof replicaThread.startReplicaThread> | null = null;

// The offset applies to the whole process, as a wrong system clock would.
const trueNow = Date.now.bind(Date);
Date.now = () => trueNow() + clockOffsetMs;

function send(message: FromReplica, onSent: () => void = () => undefined): void {
  process.send?.(message, onSent);
}

function setConditions(conditions: Conditions): void {
  clockOffsetMs = conditions.clockOffsetMs;
  network.setFaults(new Map(conditions.links));
}

function startReplica(start: ReplicaStart): void {
  labDirectory = start.topology.dataDir;
  const bundle = fileURLToPath(new URL('../../host/replica-thread.cjs', import.meta.url));
  new GcModes().beforeThreads(); // The code cache needs the same flags.
  const { startReplicaThread } = runBundle(bundle) as typeof replicaThread;
  const { port1, port2 } = new MessageChannel();
  port1.on('message', (message: ReplicaToHost) => send(message));
  // A failed replica exits right after its report, before the port's next turn.
  process.on('exit', () => {
    for (let left = receiveMessageOnPort(port1); left !== undefined; left = receiveMessageOnPort(port1)) {
      send(left.message as ReplicaToHost);
    }
  });
  // The fault `corrupt` needs a table file, however few keys there are.
  thread = startReplicaThread(port2, { ...start, network, runTuning: { embeddedBytes: 0 } });
}

async function checkpoint(): Promise<void> {
  const node = await thread?.node;
  await node?.replica.members.get(CORRUPTED_GROUP)?.checkpointNow();
}

/**
 * Blocks the event loop until the lab writes a line with the conditions by then. Unlike SIGSTOP, the read also returns
 * if the lab is killed, so that no frozen process stays behind.
 */
function pause(): void {
  const buffer = Buffer.alloc(4096);
  let line = '';
  while (!line.endsWith('\n')) {
    const bytes = readSync(STDIN, buffer);
    if (bytes === 0) return endOrphan();
    line += buffer.toString('latin1', 0, bytes);
  }
  setConditions(JSON.parse(line) as Conditions);
}

/** Cleans up after a lab that was killed before it could do so itself. */
function endOrphan(): void {
  try {
    if (labDirectory !== null) rmSync(labDirectory, { recursive: true, force: true, maxRetries: 3 });
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
}

// A terminal signals its whole process group, and the lab decides whether that ends its replicas.
for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => undefined);
process.on('disconnect', endOrphan);
process.on('message', (message: ToReplica) => {
  if (message.type === 'start') startReplica(message.start);
  else if (message.type === 'pause') send({ type: 'done' }, pause);
  else if (message.type === 'checkpoint') void Promise.allSettled([checkpoint()]).then(() => send({ type: 'done' }));
  else {
    setConditions(message.conditions);
    send({ type: 'done' });
  }
});
// The lab may have been killed while this module was loading.
if (!process.connected) endOrphan();
