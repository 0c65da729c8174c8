import type { BenchSuite } from '../harness.js';
import { bytesSuite } from './bytes.js';
import { callsSuite } from './calls.js';
import { dottedSuite } from './dotted.js';
import { enginesSuite } from './engines.js';
import { formatsSuite } from './formats.js';
import { frameScanSuite } from './frame-scan.js';
import { keyHashSuite } from './key-hash.js';
import { keyTableSuite } from './key-table.js';
import { kvSuite } from './kv.js';
import { listsSuite } from './lists.js';
import { logSuites } from './log.js';
import { raftSuite } from './raft.js';
import { replicationSuites } from './replication.js';
import { respScanSuite } from './resp-scan.js';
import { runsSuite } from './runs.js';
import { scriptsSuite } from './scripts.js';
import { wireSuite } from './wire.js';

export const SUITES: readonly BenchSuite[] = [
  frameScanSuite,
  respScanSuite,
  keyHashSuite,
  keyTableSuite,
  bytesSuite,
  wireSuite,
  kvSuite,
  callsSuite,
  listsSuite,
  scriptsSuite,
  dottedSuite,
  raftSuite,
  ...logSuites,
  runsSuite,
  enginesSuite,
  formatsSuite,
  ...replicationSuites,
];
