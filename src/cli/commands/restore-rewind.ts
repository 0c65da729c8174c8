/** `kvorum restore --rewind`. */
import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { failureOf } from '../../base/errors/failure.js';
import { utcText } from '../../base/time-text.js';
import { isArchive } from '../../transfer/archive/cluster/sources.js';
import { withOpenArchive } from '../../transfer/revert/cluster/open-archive.js';
import { rewindCluster } from '../../transfer/revert/cluster/rewind-cluster.js';
import { rewindLine, waysOutText, type Unfinished } from '../../transfer/revert/rewind-text.js';
import type { RewoundKeyspace } from '../../transfer/revert/rewind.js';
import { CLIENTS } from '../../transfer/revert/undo-traces.js';
import { KeyActionPrinter } from '../output/key-actions.js';
import { ProgressLine } from '../output/progress-line.js';
import { connectedLine, connectedText } from '../pasted-command.js';
import { clientOf, wantsJson } from './client-command.js';

/** The timeout of one request, including retries while the replica is busy. */
const REQUEST_MS = 20_000;

interface RewindFlags {
  readonly at?: number;
  readonly keyspace?: readonly string[];
  readonly prefix?: string;
  readonly dryRun?: boolean;
}

export async function runRewind(
  [address = '', ...more]: readonly string[],
  flags: RewindFlags,
  command: Command,
): Promise<void> {
  const { at: atMs, dryRun: isDryRun = false, keyspace: keyspaces = [], prefix = '' } = flags;
  if (atMs === undefined || more.length > 0 || !isArchive(address))
    throw new KvorumError(
      'usage',
      '--rewind needs one archive, and --at. kvorum archive show lists the time before each flush',
    );
  const progress = new ProgressLine();
  const printer = new KeyActionPrinter(wantsJson(command), progress);
  command.setOptionValue('keyspace', undefined); // The client would take the list for its own keyspace.
  command.setOptionValue('clientName', CLIENTS.rewind);
  using client = clientOf(command, REQUEST_MS);
  const closed = new ClosedKeyspaces(command, progress);
  const options = { isDryRun, onKey: printer.onKey, warn: printer.warn, onClosed: closed.set };
  const { target, ...rewound } = await withOpenArchive(address, progress, async (open) => ({
    ...(await rewindCluster(client, open, { atMs, keyspaces, prefix }, options)),
    target: open.tail.target.address,
  })).catch(closed.fail);
  const { abandonedMs, pauseMs } = rewound;
  const names = rewound.keyspaces.map(({ keyspace }) => keyspace);
  const back = abandonedMs === null ? null : rewindLine({ target, atMs: abandonedMs, keyspaces: names, prefix });
  const lines = [
    ...rewound.keyspaces.map(lineOf),
    back === null
      ? `dry run of the rewind to ${utcText(atMs)}: nothing was changed`
      : `rewound to ${utcText(atMs)}, closed for ${((pauseMs ?? 0) / 1000).toFixed(2)} s. To take this back:\n  ${connectedLine(command, back)}`,
  ];
  printer.end(
    {
      dry_run: isDryRun,
      at: utcText(atMs),
      keyspaces: rewound.keyspaces.map(({ isCreated, ...counts }) => ({ ...counts, created: isCreated })),
      abandoned_at: abandonedMs && utcText(abandonedMs),
      pause_ms: pauseMs && Math.round(pauseMs),
    },
    lines.join('\n'),
  );
}

/** Says how to open the keyspaces if an error or a signal ends the command while they are closed. */
class ClosedKeyspaces {
  #advice: string | null = null;

  constructor(command: Command, progress: ProgressLine) {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.once(signal, () => {
        if (this.#advice !== null) progress.line(connectedText(command, `stopped by ${signal}. ${this.#advice}`));
        // The listener that removes the temporary stores ends the process, once it is the last one.
        if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
      });
    }
  }

  readonly set = (rewind: Unfinished | null): void => {
    this.#advice =
      rewind && `The rewind has left ${rewind.keyspaces.join(', ')} closed. To finish, ${waysOutText(rewind)}`;
  };

  readonly fail = (error: unknown): never => {
    const { code, message } = failureOf(error);
    if (this.#advice === null || code === 'rewind_superseded') throw error;
    throw new KvorumError('rewind_unfinished', `${message} (${code})\n${this.#advice}`, { cause: error });
  };
}

function lineOf({ deleted, isCreated, keyspace, restored }: RewoundKeyspace): string {
  return `${keyspace}: ${isCreated ? 'created, ' : ''}${restored} keys restored, ${deleted} deleted`;
}
