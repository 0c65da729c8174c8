/** `kvorum member admit`, which also reports whether the admitted directory waits. */
import type { Command } from 'commander';
import type { Status } from '../../client/status.js';
import { claimedDirectoryIn } from '../../replica/control/admission/claims.js';
import { printJson } from '../output/json.js';
import { connectedText } from '../pasted-command.js';
import { clientOf, wantsJson } from './client-command.js';
import { confirm } from './confirm.js';

const STATUS_MS = 5000;

/** The answering replicas' view of a member's name. */
interface Sightings {
  /** The address of a peer, if the command has reached the waiting replica, which can record nothing. */
  readonly peer: string | undefined;
  /** The empty data directories that claim the name, and are not admitted. */
  readonly waiting: readonly string[];
  /** Whether a replica has a link to the member. */
  readonly isConnected: boolean;
  /** The other members that have not answered, and may have met a claim. */
  readonly silent: readonly string[];
}

/** Asks all replicas, because a waiting directory is known only to those that its topology leads to. */
async function sightingsOf(command: Command, id: string): Promise<Sightings> {
  const asked = await clientOf(command).status();
  const others = asked.replicas.filter((replica) => replica.id !== id && replica.id !== asked.id);
  const statusAt = async (http: string | null): Promise<Status | null> =>
    http === null
      ? null
      : await clientOf(command, STATUS_MS, http)
          .status()
          .catch(() => null);
  const answers = await Promise.all(others.map(({ http }) => statusAt(http)));
  const statuses = [asked, ...answers.filter((status) => status !== null)];
  const warnings = statuses.flatMap((status) => status.warnings).filter(({ peer }) => peer === id);
  return {
    peer: asked.id === id ? (others.find((_, at) => answers[at] !== null)?.http ?? undefined) : undefined,
    waiting: [...new Set(warnings.flatMap(({ detail }) => claimedDirectoryIn(detail) ?? []))],
    isConnected: statuses.some(({ links }) => links.some(({ connected, peer }) => peer === id && connected)),
    silent: others.flatMap((replica, at) => (answers[at] === null ? replica.id : [])),
  };
}

/** Says why an admission changes nothing now; null if the directory waits for it. */
function doubtAbout(id: string, directory: string, { isConnected, silent, waiting }: Sightings): string | null {
  if (waiting.includes(directory)) return null;
  const unasked = silent.length === 0 ? '' : `, but ${silent.join(', ')} did not answer`;
  return [
    `No replica has seen the data directory ${directory} wait to be admitted as ${id}${unasked}.`,
    ...(isConnected ? [`${id} is connected, and no other data directory takes its place while it is.`] : []),
    ...waiting.map((other) => `Another one waits: kvorum member admit ${id} ${other}`),
  ].join(' ');
}

/** Records the admission even if nothing waits: the new replica may be stopped, or start later. */
export async function admit(id: string, directory: string, command: Command): Promise<void> {
  const sightings = await sightingsOf(command, id);
  const reason = doubtAbout(id, directory, sightings);
  const doubt = reason === null ? null : connectedText(command, reason);
  const effect = `Once the empty data directory connects in place of ${id}, it gets all data, and the present one is retired, with any lww or causal write that only it has.`;
  await confirm(command, doubt === null ? effect : `${doubt}\n${effect}`);
  await clientOf(command, undefined, sightings.peer).admitMember(id, directory);
  if (wantsJson(command)) printJson({ id, directory, waiting: doubt === null, connected: sightings.isConnected });
  else if (doubt === null)
    process.stdout.write(
      `An empty ${id} with that data directory may now connect; kvorum doctor shows whether it is rebuilt\n`,
    );
  else
    process.stdout.write(
      `${doubt}\nThe admission is recorded, and takes effect only if that directory connects while ${id} is down\n`,
    );
}
