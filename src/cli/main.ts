import { KEY_COMMANDS, KEYS } from './key-commands.js';
import { createProgram, runProgram, SETUP, type Commands } from './program.js';

const EVERYDAY = 'Everyday:';
const COPIES = 'Backups and copies:';
const CLUSTER = 'Administration:';
const STOPPED = 'On a stopped replica:';
const LAB = 'Laboratory:';

/** All commands. The help lists the everyday ones first, and the laboratory's last. */
const COMMANDS: Commands = {
  start: { group: EVERYDAY, load: async () => (await import('./commands/start.js')).startCommand() },
  status: { group: EVERYDAY, load: async () => (await import('./commands/status.js')).statusCommand() },
  doctor: { group: EVERYDAY, load: async () => (await import('./commands/doctor.js')).doctorCommand() },
  top: { group: EVERYDAY, load: async () => (await import('./commands/top.js')).topCommand() },
  ...KEY_COMMANDS,
  watch: { group: KEYS, load: async () => (await import('./commands/watch.js')).watchCommand() },
  lock: { group: KEYS, load: async () => (await import('./commands/lock.js')).lockCommand() },
  backup: { group: COPIES, load: async () => (await import('./commands/backup.js')).backupCommand() },
  restore: { group: COPIES, load: async () => (await import('./commands/restore.js')).restoreCommand() },
  undo: { group: COPIES, load: async () => (await import('./commands/undo.js')).undoCommand() },
  archive: { group: COPIES, load: async () => (await import('./commands/archive.js')).archiveCommand() },
  export: { group: COPIES, load: async () => (await import('./commands/export.js')).exportCommand() },
  import: { group: COPIES, load: async () => (await import('./commands/import.js')).importCommand() },
  mirror: { group: COPIES, load: async () => (await import('./commands/mirror.js')).mirrorCommand() },
  keyspace: { group: CLUSTER, load: async () => (await import('./commands/keyspace.js')).keyspaceCommand() },
  member: { group: CLUSTER, load: async () => (await import('./commands/member.js')).memberCommand() },
  leader: { group: CLUSTER, load: async () => (await import('./commands/leader.js')).leaderCommand() },
  rebalance: { group: CLUSTER, load: async () => (await import('./commands/rebalance.js')).rebalanceCommand() },
  quorum: { group: CLUSTER, load: async () => (await import('./commands/quorum.js')).quorumCommand() },
  failovers: { group: CLUSTER, load: async () => (await import('./commands/failovers.js')).failoversCommand() },
  user: { group: CLUSTER, load: async () => (await import('./commands/user.js')).userCommand() },
  token: { group: CLUSTER, load: async () => (await import('./commands/token.js')).tokenCommand() },
  upgrade: { group: CLUSTER, load: async () => (await import('./commands/upgrade.js')).upgradeCommand() },
  init: { group: SETUP, load: async () => (await import('./commands/init.js')).initCommand() },
  certs: { group: SETUP, load: async () => (await import('./commands/certs.js')).certsCommand() },
  config: { group: SETUP, load: async () => (await import('./commands/config.js')).configCommand() },
  completion: {
    group: SETUP,
    load: async () =>
      (await import('./commands/completion.js')).completionCommand(() => createProgram(['help'], COMMANDS)),
  },
  recover: { group: STOPPED, load: async () => (await import('./commands/recover.js')).recoverCommand() },
  wal: { group: STOPPED, load: async () => (await import('./commands/wal.js')).walCommand() },
  lab: { group: LAB, load: async () => (await import('./commands/lab.js')).labCommand() },
  bench: { group: LAB, load: async () => (await import('./commands/bench.js')).benchCommand() },
  report: { group: LAB, load: async () => (await import('./commands/report.js')).reportCommand() },
  check: { group: LAB, load: async () => (await import('./commands/check.js')).checkCommand() },
  sim: { group: LAB, load: async () => (await import('./commands/sim.js')).simCommand() },
};

/** Runs the command line and sets the exit code. */
export function main(argv: readonly string[]): Promise<void> {
  return runProgram(argv, COMMANDS);
}
