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
 * they do not cover all. Versions before peer protocol 7 write and read only the marks: a bare id.
 *
 * A single mark does not show the partition count, which a watch of one partition needs to resume after a split. Its
 * bare id therefore begins with n + 1 zeros for 2^n partitions, which those versions read as part of the revision.
 */
export interface PositionId {
  readonly marks: readonly Mark[];
  /** The part of the id after `@`; null for a bare id. */
  readonly frame: IdFrame | null;
  /** The partition count that the leading zeros of a bare id with one mark stand for. */
  readonly partitions?: number;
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
/** The most digits of a revision that every version reads. */
const DIGITS_MAX = 16;
const PADDING = /^0+(?=\d)/;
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

/** Formats the id of a position in all partitions; a bare id if `lineage` is null. */
export function wholeId(marks: readonly Mark[], lineage: Lineage | null): string {
  const bare = marks.map(markText).join(',');
  if (lineage === null) return bare;
  const { history, partitions } = lineage;
  return bare + frameText({ history, partitions, first: 0, isOfPartition: false, unsent: null }, marks.length);
}

/** Formats the bare id of one partition's mark with the partition count; null if older versions could not read it. */
export function paddedId(mark: string, partitions: number): string | null {
  const id = '0'.repeat(Math.log2(partitions) + 1) + mark;
  return (id.includes('-') ? id.indexOf('-') : id.length) <= DIGITS_MAX ? id : null;
}

/** Parses an id; null if the text is not a valid one. */
export function parseId(text: string): PositionId | null {
  const [list = '', framed, ...rest] = text.split('@');
  const texts = list.split(',');
  const marks = texts.flatMap((each) => parseMark(each) ?? []);
  if (rest.length > 0 || marks.length < texts.length || !isLayout(marks.length)) return null;
  if (framed === undefined) {
    const partitions = 2 ** ((PADDING.exec(list)?.[0].length ?? 0) - 1);
    return { marks, frame: null, ...(marks.length === 1 && isLayout(partitions) && { partitions }) };
  }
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
