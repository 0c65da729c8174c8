/**
 * The commands on keys, which scripts run in loops. The build bundles this module with all its imports, and kvorum.cts runs
 * them from that bundle: loading the modules one by one would take twice as long as the start of Node.js itself.
 */
import { callCommand } from './commands/call.js';
import { countCommand, getCommand, scanCommand } from './commands/read.js';
import { casCommand, deleteCommand, expireCommand, incrCommand, putCommand } from './commands/write.js';
import { createProgram, runProgram, type Commands } from './program.js';

export const KEYS = 'Keys:';

/** kvorum.cts repeats these names. */
export const KEY_COMMANDS: Commands = {
  get: { group: KEYS, load: async () => getCommand() },
  put: { group: KEYS, load: async () => putCommand() },
  del: { group: KEYS, load: async () => deleteCommand() },
  scan: { group: KEYS, load: async () => scanCommand() },
  count: { group: KEYS, load: async () => countCommand() },
  cas: { group: KEYS, load: async () => casCommand() },
  incr: { group: KEYS, load: async () => incrCommand() },
  expire: { group: KEYS, load: async () => expireCommand() },
  call: { group: KEYS, load: async () => callCommand() },
};

/** Runs a command line whose command is one of KEY_COMMANDS. */
export function main(argv: readonly string[]): Promise<void> {
  return runProgram(argv, KEY_COMMANDS);
}

/** Runs the parsers of arguments and topologies during the build, so that the bundle's code cache has them (host/bundle.ts). */
export async function warmUp(): Promise<void> {
  (await createProgram(['help'], KEY_COMMANDS)).parseOptions(['--node', '8101']);
  const { loadTopology } = await import('../config/load.js');
  loadTopology({
    text: 'cluster: a # b\nmemory: true\nreplicas:\n  - { id: n1, peer: 127.0.0.1:7101, http: "127.0.0.1:8101" }\n',
  });
}
