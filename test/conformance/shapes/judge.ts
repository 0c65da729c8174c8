/** Compares the transcript of a session on Kvorum with that on a reference, under the table of differences. */
import { CALLS } from '../../../src/commands/table.js';
import type { Words } from '../../fixtures/call-commands.js';
import { encoded, withShortestDoubles, type Tree } from '../../fixtures/compare-types.js';
import { DIFFERENCES, type Difference, type Reference } from './differences.js';
import { isFailure, type Answer, type Session, type Transcript } from './play.js';
import { commandsOfScript, type IsSent, type Request } from './sessions.js';
import type { Shape } from './shapes.js';

/** The names of a request's commands, also of those in its scripts. */
export function namesIn({ sent }: Request): readonly string[] {
  return sent.flatMap((words) => [words, ...(commandsOfScript(words) ?? [])]).map(([name = '']) => name);
}

const NAMES = new Map(DIFFERENCES.map((row) => [row, row.commands?.split(/\s+/)]));

export function rowsOf({ traits }: Shape, names: readonly string[] | null): readonly Difference[] {
  const isAbout = (row: Difference): boolean => NAMES.get(row)?.some((name) => names?.includes(name) ?? true) ?? true;
  return DIFFERENCES.filter((row) => (row.where === undefined || traits.includes(row.where)) && isAbout(row));
}

export function sentIn(shape: Shape, reference: Reference): IsSent {
  return (words, isWatched = false) =>
    !rowsOf(shape, words.slice(0, 1)).some(
      ({ omits, omitsWatched }) =>
        omits?.(words, reference) === true || (isWatched && omitsWatched?.(words, reference)),
    );
}

/** The row that permits the refusal of a whole request; undefined if the answer is no such refusal. */
export function refusalOf(shape: Shape, request: Request, answer: Answer | undefined): Difference | undefined {
  if (answer === undefined) return undefined;
  // The refusal of a transaction's only data command is an element of the reply.
  const ofData = answer.reply.items.filter((_, at) => CALLS.has(request.commands[at]?.[0] ?? ''));
  const [only] = request.way === 'transaction' && ofData.length === 1 ? ofData : [];
  const reply = only ?? answer.reply;
  if (!isFailure(reply)) return undefined;
  const errors = [reply, ...answer.errors];
  return rowsOf(shape, namesIn(request)).find(({ refusal }) => errors.some(({ head }) => refusal?.test(head)));
}

const shown = (value: unknown): string => JSON.stringify(value ?? null).slice(0, 400);

/** Describes how the replies to a command differ; null if they do not. */
function differenceOfCommand(shape: Shape, words: Words, ours: Tree, theirs: Tree): string | null {
  const [one, other] = [withShortestDoubles(ours), withShortestDoubles(theirs)];
  if (encoded(one) === encoded(other)) return null;
  const commands = commandsOfScript(words);
  if (commands !== null && one.head === other.head) return differenceOfAll(shape, commands, ours, theirs);
  if (rowsOf(shape, words.slice(0, 1)).some(({ same }) => same?.(one, other, words))) return null;
  return `${shown(commands === null ? words : [words[0], commands])}: ours ${shown(encoded(ours))}, theirs ${shown(encoded(theirs))}`;
}

function differenceOfAll(shape: Shape, commands: readonly Words[], ours: Tree, theirs: Tree): string | null {
  const differences = ours.items.map((item, at) =>
    differenceOfCommand(shape, commands[at] ?? [], item, theirs.items[at] as Tree),
  );
  return differences.find((each) => each !== null) ?? null;
}

function differenceOfRequest(shape: Shape, request: Request, ours?: Answer, theirs?: Answer): string | null {
  if (ours?.step !== theirs?.step)
    return `${shown(request.sent)} is answered after step ${ours?.step} with ${shown(ours?.reply)}, theirs after ${theirs?.step}`;
  if (ours === undefined || theirs === undefined) return null;
  if (request.way === 'transaction' && ours.reply.head === theirs.reply.head)
    return differenceOfAll(shape, request.commands, ours.reply, theirs.reply);
  const difference = differenceOfCommand(shape, request.sent.at(-1) ?? [], ours.reply, theirs.reply);
  return (
    difference &&
    (request.way === 'transaction'
      ? `${difference} ${shown(ours.errors.map(encoded))} ${shown(request.commands)}`
      : difference)
  );
}

/** The payloads of each channel, in their order. The events of a key have a channel of their own. */
function byChannel(shape: Shape, { messages }: Transcript): ReadonlyMap<string, string> {
  const payloads = new Map<string, string>();
  for (const [channel, payload] of messages) payloads.set(channel, `${payloads.get(channel) ?? ''}${payload} `);
  for (const [channel, names] of payloads) {
    if (channel.includes('__keyspace'))
      payloads.set(channel, rowsOf(shape, null).reduce((all, { events }) => events?.(all) ?? all, names)); // prettier-ignore
  }
  return payloads;
}

/** The first step after which a permitted difference has left the servers with different data; Infinity if none has. */
function divergingStep({ shape, steps }: Session, ours: Transcript, theirs: Transcript): number {
  const waits = steps.flatMap(({ by, requests }, step) =>
    by.startsWith('waiter') ? requests.map((request) => ({ request, step })) : [],
  );
  const found = waits.flatMap(({ request, step }) => {
    const [one, other] = [ours.answers.get(request), theirs.answers.get(request)];
    if (other === undefined) return [];
    const rows = rowsOf(shape, namesIn(request));
    const waitsOn = other.step > step && (one?.step ?? Infinity) > other.step;
    if (waitsOn && rows.some(({ waitsThrough }) => waitsThrough?.test(other.reply.head))) return other.step;
    if (one === undefined) return [];
    return rows.some(({ diverges }) => diverges?.(one.reply, other.reply)) ? one.step : [];
  });
  return Math.min(theirs.strandingStep, ...found);
}

/** Describes the first difference that the table does not permit; null if there is none. */
export function firstDifference(session: Session, ours: Transcript, theirs: Transcript): string | null {
  const { shape, steps } = session;
  const end = divergingStep(session, ours, theirs);
  for (const [at, { by, requests }] of steps.entries()) {
    for (const request of requests) {
      const answer = ours.answers.get(request);
      const isAfterEnd = [answer, theirs.answers.get(request)].some((each) => each !== undefined && each.step >= end);
      if (isAfterEnd || refusalOf(shape, request, answer) !== undefined) continue;
      const difference = differenceOfRequest(shape, request, answer, theirs.answers.get(request));
      if (difference !== null) return `step ${at}, ${by}, ${request.way}: ${difference}`;
    }
  }
  if (end !== Infinity) return null;
  const [mine, other] = [byChannel(shape, ours), byChannel(shape, theirs)];
  const channel = [...mine.keys(), ...other.keys()].find((each) => (mine.get(each) ?? '') !== (other.get(each) ?? ''));
  return channel === undefined ? null : `${channel}: ours ${mine.get(channel)}, theirs ${other.get(channel)}`;
}

/** The commands that leave the reference in the state in which a refused request has left Kvorum; null if it was not refused. */
export function insteadOf(shape: Shape, ours: Transcript): (request: Request) => readonly Words[] | null {
  return (request) => {
    if (refusalOf(shape, request, ours.answers.get(request)) === undefined) return null;
    return request.way === 'transaction' ? [['UNWATCH']] : [];
  };
}
