import { REMOVED_MASTER, RESTARTED_HOLDERS, SLOW_COPIES, SLOW_DISK } from '../calm-plans.js';
import { edit, type Mutant } from '../mutant.js';

/** Mistakes that lose no data, but fail clients during planned work or keep that work from ending. */
export const CALM_MUTANTS: readonly Mutant[] = [
  {
    name: 'leaver-keeps-clients',
    title: 'a replica that is being removed refuses the writes of its Sentinel clients instead of sending them away',
    rule: 'M11',
    calm: true,
    plan: REMOVED_MASTER,
    by: ['request-succeeds', 'subscriber-hears'],
    edits: [edit('replica/departure', 'this.#listeners.set(dismiss, isAnswering);', '')],
  },
  {
    name: 'additions-starve-each-other',
    title: 'a semisync group turns to another addition while a copy progresses',
    rule: 'S10',
    calm: true,
    engine: 'semisync',
    plan: SLOW_COPIES,
    by: ['operation-ends'],
    edits: [edit('replica/control/members/group-steps', 'at !== -1 && isProgressing', 'false')],
  },
  {
    name: 'slow-disk-keeps-clients',
    title: 'a replica whose disk is much slower than its peers keeps its clients and leaderships',
    rule: 'R7',
    calm: true,
    plan: SLOW_DISK,
    by: ['fault-avoided'],
    edits: [edit('replica/loop/fsync-monitor', 'this.#isSlow = true;', '')],
  },
  {
    name: 'shutdown-unannounced',
    title: 'a replica closes its links while its peers still forward writes to it',
    rule: 'Q1',
    calm: true,
    engine: 'semisync',
    plan: RESTARTED_HOLDERS,
    by: ['request-succeeds'],
    edits: [edit('host/shutdown', 'await router.drainForwarded();', '')],
  },
];
