/** The arguments and replies that the geospatial commands share: positions, units and distances. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { isOnMap, type Coordinates } from './algorithms/geohash.js';
import { doubleOf, wordOf } from './arguments.js';
import { NOT_A_FLOAT, type ErrorReply } from './replies.js';
import { oneOf, word } from './syntax.js';
import type { Reply } from './types.js';

const METRES_PER_UNIT: ReadonlyMap<string, number> = new Map([
  ['m', 1],
  ['km', 1000],
  ['ft', 0.3048],
  ['mi', 1609.34],
]);

export const UNIT = oneOf('unit', ['M', 'KM', 'FT', 'MI'].map(word));

/** Work units for decoding or encoding a position. */
export const POSITION_WORK = 100;

/** Parses a unit, and returns its length in metres. */
export function parseUnit(argument: Uint8Array | undefined): number | ErrorReply {
  return METRES_PER_UNIT.get(wordOf(argument)) ?? { error: 'ERR unsupported unit provided. please use M, KM, FT, MI' };
}

/** Formats a number like printf's `%f`. */
function fixed(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  return Math.abs(value) < 1e21 ? value.toFixed(6) : `${BigInt(value)}.000000`;
}

export function parsePosition(x: Uint8Array | undefined, y: Uint8Array | undefined): Coordinates | ErrorReply {
  const longitude = doubleOf(x);
  const latitude = doubleOf(y);
  if (longitude === null || latitude === null) return NOT_A_FLOAT;
  const position = { longitude, latitude };
  if (isOnMap(position)) return position;
  return { error: `ERR invalid longitude,latitude pair ${fixed(longitude)},${fixed(latitude)}` };
}

function coordinateReply(degrees: number): Reply {
  const text = degrees.toFixed(17).replace(/\.?0+$/, '');
  return { double: Number(text), text };
}

export function positionReply({ latitude, longitude }: Coordinates): Reply {
  return [coordinateReply(longitude), coordinateReply(latitude)];
}

/** A distance is a string with four decimals, also in RESP3. */
export function distanceReply(length: number): Reply {
  return latin1ToBytes(length.toFixed(4));
}
