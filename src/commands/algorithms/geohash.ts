/**
 * Positions as scores of a sorted set, in the format of Redis: longitude and latitude are cut into 2²⁶ cells each, and
 * the bits of the two cell numbers are interleaved. A cell of a coarser grid is therefore one range of scores.
 */

/** A position in degrees. */
export interface Coordinates {
  readonly longitude: number;
  readonly latitude: number;
}

/** A rectangle of longitudes and latitudes, in degrees. */
export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

/** A cell of the grid with `2 ** bits` columns and rows. */
export interface Cell {
  readonly column: number;
  readonly row: number;
  readonly bits: number;
}

export const SCORE_BITS = 26;
const LONGITUDE_MAX = 180;
/** The limit of the Web Mercator projection. */
const LATITUDE_MAX = 85.05112878;
const BASE_32 = '0123456789bcdefghjkmnpqrstuvwxyz';

export function isOnMap({ latitude, longitude }: Coordinates): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

/** The cell of a position. As in Redis, the eastern and the northern limit lie in cells beyond the grid. */
export function cellOf({ latitude, longitude }: Coordinates, bits: number, latitudeMax = LATITUDE_MAX): Cell {
  const indexOf = (degrees: number, max: number): number => Math.trunc(((degrees + max) / (2 * max)) * (1 << bits));
  return { column: indexOf(longitude, LONGITUDE_MAX), row: indexOf(latitude, latitudeMax), bits };
}

export function boundsOf({ bits, column, row }: Cell): Bounds {
  const edge = (index: number, max: number): number => -max + (index / (1 << bits)) * (2 * max);
  return {
    west: edge(column, LONGITUDE_MAX),
    east: edge(column + 1, LONGITUDE_MAX),
    south: edge(row, LATITUDE_MAX),
    north: edge(row + 1, LATITUDE_MAX),
  };
}

/** The cell that lies `east` columns and `north` rows away. The grid wraps around in both directions. */
export function neighbourOf({ bits, column, row }: Cell, east: number, north: number): Cell {
  const moved = (index: number, by: number): number => (by === 0 ? index : (index + by) & ((1 << bits) - 1));
  return { column: moved(column, east), row: moved(row, north), bits };
}

/** Moves the lower 16 bits to the even positions of 32. */
function spread(value: number): number {
  let bits = value & 0xffff;
  bits = (bits | (bits << 8)) & 0x00ff_00ff;
  bits = (bits | (bits << 4)) & 0x0f0f_0f0f;
  bits = (bits | (bits << 2)) & 0x3333_3333;
  return (bits | (bits << 1)) & 0x5555_5555;
}

/** The inverse of `spread`. */
function gather(value: number): number {
  let bits = value & 0x5555_5555;
  bits = (bits | (bits >>> 1)) & 0x3333_3333;
  bits = (bits | (bits >>> 2)) & 0x0f0f_0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff_00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}

const WORD = 0x1_0000_0000;

function interleaved({ column, row }: Cell): number {
  const wordAt = (shift: number): number => spread(row >>> shift) + 2 * spread(column >>> shift);
  return wordAt(16) * WORD + wordAt(0);
}

export function scoreOf(position: Coordinates): number {
  return interleaved(cellOf(position, SCORE_BITS));
}

/** The scores of the positions in a cell: from `min`, and below `end`. */
export function scoresOf(cell: Cell): { readonly min: number; readonly end: number } {
  const side = 1 << (SCORE_BITS - cell.bits);
  const min = interleaved(cell) * side * side;
  return { min, end: min + side * side };
}

/** The centre of a score's cell. Any score has one, since ZADD may have stored it: it is clamped to the map. */
export function positionOf(score: number): Coordinates {
  const low = Math.trunc(score) >>> 0;
  const high = Math.floor(Math.trunc(score) / WORD) >>> 0;
  const indexAt = (shift: number): number => gather(high >>> shift) * 0x1_0000 + gather(low >>> shift);
  const { east, north, south, west } = boundsOf({ column: indexAt(1), row: indexAt(0), bits: SCORE_BITS });
  return {
    longitude: Math.min((west + east) / 2, LONGITUDE_MAX),
    latitude: Math.min((south + north) / 2, LATITUDE_MAX),
  };
}

/** The standard geohash, whose grid reaches the poles. Its eleventh character is always 0, as in Redis. */
export function geohashOf(position: Coordinates): string {
  const bits = BigInt(interleaved(cellOf(position, SCORE_BITS, 90)));
  const characters = Array.from({ length: 10 }, (_, at) => BASE_32[Number((bits >> BigInt(47 - 5 * at)) & 31n)]);
  return `${characters.join('')}0`;
}
