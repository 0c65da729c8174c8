// The table of rows, worst first, and the figures that sum it up.

import type { Row } from '../output.js';
import type { Scale } from './inputs.js';
import type { Cost } from './measure.js';
import type { Cell } from './part.js';

export interface Result extends Cell {
  readonly part: string;
  readonly scale: Scale;
}

/** A row at one scale, with the costs of a build and of the peer. */
interface Pair extends Omit<Result, 'cost'> {
  readonly cost: Cost;
  readonly peer: Cost | undefined;
  /** CPU time, by that of the peer; NaN without a peer. */
  readonly ratio: number;
  /** CPU time, by that at the small scale; NaN at the small scale. */
  readonly growth: number;
}

const BOUNDS = { ratio: 20, growth: 3, stallRatio: 2, stallMs: 25 } as const;

export function figure(value: number | undefined): string {
  if (value === undefined || !Number.isFinite(value)) return '';
  return value >= 100
    ? Math.round(value).toLocaleString('en-US')
    : String(Number(value.toPrecision(value < 10 ? 2 : 3)));
}

function geometricMean(values: readonly number[]): string {
  const known = values.filter(Number.isFinite);
  const mean = Math.exp(known.reduce((sum, value) => sum + Math.log(value), 0) / known.length);
  return known.length === 0 ? 'none' : mean.toFixed(2);
}

function costIn(results: readonly Result[], id: string, scale: Scale): Cost | undefined {
  const cost = results.find((result) => result.id === id && result.scale === scale)?.cost;
  return typeof cost === 'string' ? undefined : cost;
}

function pairsOf(results: readonly Result[], build: string): Pair[] {
  const own = results.filter(({ system }) => system.name === build);
  const peers = results.filter(({ system }) => system.protocol !== 'kvorum');
  const pairs = own.flatMap(({ cost, ...result }): Pair[] => {
    if (typeof cost === 'string') return [];
    const peer = costIn(peers, result.id, result.scale);
    const small = result.scale === 'large' ? costIn(own, result.id, 'small') : undefined;
    const by = (other: Cost | undefined): number => cost.cpuUs / (other?.cpuUs ?? Number.NaN);
    return [{ ...result, cost, peer, ratio: by(peer), growth: by(small) }];
  });
  return pairs.sort((one, other) => (other.ratio || 0) - (one.ratio || 0));
}

function byBuild(results: readonly Result[], build: string): (pair: Pair) => number {
  const own = results.filter(({ system }) => system.name === build);
  return ({ cost, id, scale }) => cost.cpuUs / (costIn(own, id, scale)?.cpuUs ?? Number.NaN);
}

/** The rows of the first build. A cell with two figures has the peer's second. */
export function tableOf(results: readonly Result[], [build = '', ...others]: readonly string[]): Row[] {
  return pairsOf(results, build).map((pair) => {
    const both = (field: keyof Cost): string =>
      [pair.cost[field], pair.peer?.[field]].map(figure).filter(Boolean).join(' / ');
    return {
      row: pair.id,
      size: pair.size.toLocaleString('en-US'),
      '÷ peer': figure(pair.ratio),
      ...Object.fromEntries(others.map((other) => [`÷ ${other}`, figure(byBuild(results, other)(pair))])),
      'large ÷ small': figure(pair.growth),
      'CPU µs': both('cpuUs'),
      'read B': both('readBytes'),
      'written B': both('writtenBytes'),
      'stall ms': both('stallMs'),
    };
  });
}

function listOf(title: string, pairs: readonly Pair[], value: (pair: Pair) => number): string {
  const worstFirst = pairs.toSorted((one, other) => value(other) - value(one));
  const names = worstFirst.map((pair) => `${pair.id} (${pair.scale}) ${figure(value(pair))}`);
  return `- ${title}: ${names.length === 0 ? 'none' : `${names.length}: ${names.join(', ')}`}`;
}

function meansOf(pairs: readonly Pair[], value: (pair: Pair) => number): string {
  const at = (scale: Scale): string => geometricMean(pairs.filter((pair) => pair.scale === scale).map(value));
  return `${geometricMean(pairs.map(value))} (small ${at('small')}, large ${at('large')})`;
}

function stallsTooLong({ cost, peer }: Pair): boolean {
  return (cost.stallMs ?? 0) > Math.max(BOUNDS.stallMs, BOUNDS.stallRatio * (peer?.stallMs ?? 0));
}

/** For each part: the means of all builds, and the rows of the first build that exceed a bound. */
export function summaryOf(all: readonly Result[], builds: readonly string[]): string {
  const [build = '', ...others] = builds;
  const lines = [...new Set(all.map(({ part }) => part))].flatMap((part) => {
    const results = all.filter((result) => result.part === part);
    const pairs = pairsOf(results, build);
    const peer = results.find(({ system }) => system.protocol !== 'kvorum')?.system.name ?? 'the peer';
    const ratio = (pair: Pair): number => pair.ratio;
    const [worst] = pairs;
    return [
      `\n${part}, ${new Set(results.map(({ id }) => id)).size} rows:`,
      ...builds.map((name) => `- geometric mean, ${name} ÷ ${peer}: ${meansOf(pairsOf(results, name), ratio)}`),
      ...others.map((name) => `- geometric mean, ${build} ÷ ${name}: ${meansOf(pairs, byBuild(results, name))}`),
      ...(worst === undefined ? [] : [`- worst row: ${worst.id} (${worst.scale}) ${figure(worst.ratio)}`]),
      listOf(
        `above ${BOUNDS.ratio} times ${peer}`,
        pairs.filter((pair) => pair.ratio > BOUNDS.ratio),
        ratio,
      ),
      listOf(
        `constant or logarithmic in Redis, but large ÷ small above ${BOUNDS.growth}`,
        pairs.filter(({ growth, isFlat }) => isFlat && growth > BOUNDS.growth),
        ({ growth }) => growth,
      ),
      listOf(
        `stalls above ${BOUNDS.stallMs} ms and ${BOUNDS.stallRatio} times those of ${peer}, in ms`,
        pairs.filter(stallsTooLong),
        ({ cost }) => cost.stallMs ?? 0,
      ),
      ...results.flatMap(({ cost, id, scale, system }) =>
        typeof cost === 'string' ? [`- FAILED: ${id} (${scale}) on ${system.name}: ${cost}`] : [],
      ),
    ];
  });
  return `${lines.join('\n')}\n`;
}
