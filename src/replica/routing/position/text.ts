import { Buffer } from 'node:buffer';
import type { Revision, Term } from '../../../base/brand.js';
import { historyText } from '../../../base/session-format.js';
import { PARTITIONS_MAX } from '../../../config/options.js';
import type { KeyString } from '../../../kv/types.js';
import type { Lineage, Seen } from '../../router.js';
import type { History } from './position.js';

export { historyText };

/**
 * The text form of a position in a leader-based keyspace, used for watch event ids and the positions of listings:
 *
 *   <mark>,<mark>,…@<cluster>.<created>.<partitions>[.k<first> | .p<first>][~<key>]
 *
 * A mark is `<revision>` or `<revision>-<epoch>`. The marks belong to consecutive partitions, starting at `first` if
 * they do not cover all. A client that resumes from a revision sends only the marks: a bare id.
 */
export interface PositionId {
  readonly marks: readonly Mark[];
  /** The part of the id after `@`; null for a bare id. */
  readonly frame: IdFrame | null;
}

export type Mark = Seen & { readonly revision: Revision };

/** The part of an id that identifies the history, layout and partitions of its marks. */
export interface IdFrame {
  readonly history: History;
  readonly partitions: number;
  /** The partition of the first mark. */
  readonly first: number;
  /** Whether the marks belong to the descendants of the one partition that the watch named (written `.p`). */
  readonly isOfPartition: boolean;
  /** The first key of the initial state that the watch has yet to send (written `~`); null if none is left. */
  readonly unsent: KeyString | null;
}

const MARK = /^(\d{1,16})(?:-(\d{1,16}))?$/;
const FRAME = /^([0-9a-f]{0,32})\.(\d{1,15})\.(\d{1,4})(?:\.([kp])(\d{1,4}))?(?:~([\w-]*))?$/;

export function markText({ epoch, revision }: Mark): string {
  return epoch === undefined ? String(revision) : `${revision}-${epoch}`;
}

/** The part of an id that follows its `count` marks. */
export function frameText({ first, history, isOfPartition, partitions, unsent }: IdFrame, count: number): string {
  const range = isOfPartition ? `.p${first}` : count === partitions ? '' : `.k${first}`;
  const state = unsent === null ? '' : `~${Buffer.from(unsent, 'latin1').toString('base64url')}`;
  return `@${historyText(history)}.${partitions}${range}${state}`;
}

/** Formats the id of a position in all partitions. */
export function wholeId(marks: readonly Mark[], { history, partitions }: Lineage): string {
  const bare = marks.map(markText).join(',');
  return bare + frameText({ history, partitions, first: 0, isOfPartition: false, unsent: null }, marks.length);
}

/** Parses an id; null if the text is not a valid one. */
export function parseId(text: string): PositionId | null {
  const [list = '', framed, ...rest] = text.split('@');
  const texts = list.split(',');
  const marks = texts.flatMap((each) => parseMark(each) ?? []);
  if (rest.length > 0 || marks.length < texts.length || !isLayout(marks.length)) return null;
  if (framed === undefined) return { marks, frame: null };
  const frame = parseFrame(framed);
  return frame === null || frame.first + marks.length > frame.partitions ? null : { marks, frame };
}

function parseMark(text: string): Mark | null {
  const [, revision, epoch] = MARK.exec(text) ?? [];
  if (!Number.isSafeInteger(Number(revision)) || !Number.isSafeInteger(Number(epoch ?? 0))) return null;
  return { revision: Number(revision) as Revision, ...(epoch !== undefined && { epoch: Number(epoch) as Term }) };
}

function parseFrame(text: string): IdFrame | null {
  const [, cluster, created, partitions, kind, first = '0', unsent] = FRAME.exec(text) ?? [];
  if (cluster === undefined || !isLayout(Number(partitions))) return null;
  return {
    history: { cluster: cluster === '' ? null : cluster, created: Number(created) },
    partitions: Number(partitions),
    first: Number(first),
    isOfPartition: kind === 'p',
    unsent: unsent === undefined ? null : Buffer.from(unsent, 'base64url').toString('latin1'),
  };
}

/** Whether a number of partitions is valid: a power of two up to PARTITIONS_MAX. */
export function isLayout(partitions: number): boolean {
  return partitions >= 1 && partitions <= PARTITIONS_MAX && (partitions & (partitions - 1)) === 0;
}
