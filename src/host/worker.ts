import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { assertDefined } from '../base/assert.js';
import { runBundle } from './bundle.js';
import type { ReplicaStart, ReplicaToHost } from './messages.js';
import type * as replicaThread from './replica-thread.js';

/** The entry point of a replica's worker thread. */
const port = assertDefined(isMainThread ? null : parentPort, 'this module runs in a worker thread only');
const path = fileURLToPath(new URL('./replica-thread.cjs', import.meta.url));
const started: ReplicaToHost = { type: 'threadStarted' };
// The quiet mode must begin before the bundle runs, which would grow the young generation for good.
const { startReplicaThread } = runBundle(path, () => port.postMessage(started)) as typeof replicaThread;
startReplicaThread(port, workerData as ReplicaStart);
