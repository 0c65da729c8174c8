import { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import type { Command } from '../../../client/collections.js';
import { isError } from '../../../commands/replies.js';
import { ScratchDatabase } from '../redis-files/scratch-database.js';
import { ScratchDisk } from '../scratch-disk.js';
import type { Replies } from './marker.js';

/** The errors that depend on the arguments alone. */
const UNSUPPORTED =
  /syntax error|unknown subcommand|unsupported option|unrecognized|invalid stream id|wrong number of arg|payload version|bad data format/i;

/** Stands in for lost replies: runs the commands on an empty database, which reveals options that Kvorum lacks. */
export async function rehearse(commands: readonly Command[]): Promise<Replies> {
  const disk = await ScratchDisk.create();
  try {
    const database = new ScratchDatabase(disk.newStore());
    return commands.map(([name, ...words]) => {
      const args = words.map((word) => (word instanceof Uint8Array ? word : Buffer.from(String(word))));
      const reply = database.run({ name: name.toLowerCase(), args });
      return isError(reply) && UNSUPPORTED.test(reply.error) ? new KvorumError('command_failed', reply.error) : null;
    });
  } finally {
    await disk.close();
  }
}
