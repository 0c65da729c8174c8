// Where no replica holds all watched keys, a watch consists of parts, each with a stream and a position of its own.

import type { KvorumError } from '../base/errors/error.js';

/** The keys that are partition `partition` of `partitions`, also after later splits. */
export interface Range {
  readonly partition: number;
  readonly partitions: number;
}

export interface Part {
  /** Null for the only part of an undivided watch. */
  readonly range: Range | null;
  /** The position up to which the part's events were delivered; null before its start. */
  id: string | null;
}

/** The partition that a watch names, if any. */
export interface Named {
  readonly partition: number | undefined;
  readonly partitions: number | undefined;
}

const PART = /^(\d{1,4})\/([1-9]\d{0,3})=(.+)$/;

/** The id of a watch: that of its only stream, or `<partition>/<partitions>=<id>` for each part, separated by spaces. */
export function idOf(parts: readonly Part[]): string | null {
  if (parts[0]?.range === null) return parts[0].id;
  if (parts.some(({ id }) => id === null)) return null;
  return parts.map(({ id, range }) => `${range?.partition}/${range?.partitions}=${id}`).join(' ');
}

/** The parts that resume after an id. An id whose parts do not add up to the watched keys is left to the replica to refuse. */
export function partsAfter(id: string | undefined, named: Named): Part[] {
  const whole = [{ range: null, id: id ?? null }];
  if (typeof id !== 'string') return whole;
  const parts: { range: Range; id: string }[] = [];
  for (const text of id.split(' ')) {
    const [, partition, partitions, own] = PART.exec(text) ?? [];
    if (own === undefined) return whole;
    parts.push({ range: { partition: Number(partition), partitions: Number(partitions) }, id: own });
  }
  // Partition counts are powers of two, so the fractions are exact.
  const share = parts.reduce((sum, { range }) => sum + 1 / range.partitions, 0);
  const { partition = 0, partitions = named.partition === undefined ? 1 : 1 / share } = named;
  let end = partition / partitions;
  for (const { range } of parts) {
    if (range.partition / range.partitions !== end) return whole;
    end = (range.partition + 1) / range.partitions;
  }
  return end === (partition + 1) / partitions ? parts : whole;
}

/** The partitions that a redirect or a `crosses_partitions` names; null for any other problem. */
export function rangesIn(document: KvorumError['extra'] | null): readonly Range[] | null {
  const { partitions, watched } = document ?? {};
  if (typeof partitions !== 'number' || !Array.isArray(watched)) return null;
  return watched.map((partition) => ({ partition: Number(partition), partitions }));
}

/** Whether an id is from within the initial state, and so ends with the first key that is still to be sent. */
export function isWithinState({ id }: Part): boolean {
  return id?.includes('~') === true;
}
