import { CRASH_NEMESES } from './crash.js';
import { DIRECTED_NEMESES } from './directed.js';
import { LEADERLESS_NEMESES } from './leaderless.js';
import { DISK_NEMESES, PROCESS_NEMESES } from './machine.js';
import { MEMBER_NEMESES } from './members.js';
import { MIXED_NEMESES } from './mixed.js';
import { NETWORK_NEMESES } from './network.js';
import { OPERATOR_NEMESES } from './operators.js';
import { PLANNED } from './planned.js';
import { READDRESS } from './readdress.js';
import { REPAIR_NEMESES } from './repair.js';
import { SEMISYNC_NEMESES } from './semisync.js';
import { REGION_NEMESES } from './region.js';
import { SPLIT_NEMESES } from './split.js';
import type { Nemesis } from './stage.js';
import { TIMING_NEMESES } from './timing.js';

/** All nemeses, by name. */
export const NEMESES: ReadonlyMap<string, Nemesis> = new Map(
  [
    ...NETWORK_NEMESES,
    ...CRASH_NEMESES,
    ...DISK_NEMESES,
    ...PROCESS_NEMESES,
    ...OPERATOR_NEMESES,
    ...DIRECTED_NEMESES,
    ...LEADERLESS_NEMESES,
    ...SEMISYNC_NEMESES,
    ...REGION_NEMESES,
    ...SPLIT_NEMESES,
    ...MIXED_NEMESES,
    ...MEMBER_NEMESES,
    ...REPAIR_NEMESES,
    READDRESS,
    PLANNED,
    ...TIMING_NEMESES,
  ].map((each) => [each.name, each]),
);

export type { Nemesis, Stage } from './stage.js';
