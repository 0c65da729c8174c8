/** The areas of a geospatial search on a spherical earth, and the cells that a search visits, in the order of Redis. */
import {
  boundsOf,
  cellOf,
  isOnMap,
  neighbourOf,
  SCORE_BITS,
  type Bounds,
  type Cell,
  type Coordinates,
} from './geohash.js';
import { asin, atan2, cos, sin } from './trigonometry.js';

/** The radius of the earth and half of the map's width, in metres, as Redis assumes them. */
const EARTH_RADIUS = 6_372_797.560856;
const MAP_HALF_WIDTH = 20_037_726.37;
const RADIANS = Math.PI / 180;
const ROUNDING_MARGIN_METRES = 0.01;

export interface Area {
  /** The position from which distances are measured. */
  readonly centre: Coordinates;
  readonly bounds: Bounds;
  /** The distance from the centre to the farthest point, in metres. */
  readonly reach: number;
  /** The distance of a position from the centre, in metres; null if the position is outside. */
  distanceOf(position: Coordinates): number | null;
}

function meridianDistance(one: Coordinates, other: Coordinates): number {
  return EARTH_RADIUS * Math.abs(other.latitude * RADIANS - one.latitude * RADIANS);
}

/** The great-circle distance in metres, by the haversine formula. */
export function distance(one: Coordinates, other: Coordinates): number {
  const across = sin((other.longitude * RADIANS - one.longitude * RADIANS) / 2);
  if (across === 0) return meridianDistance(one, other);
  const [from, to] = [one.latitude * RADIANS, other.latitude * RADIANS];
  const along = sin((to - from) / 2);
  return 2 * EARTH_RADIUS * asin(Math.sqrt(along * along + cos(from) * cos(to) * across * across));
}

/**
 * True if two positions are certainly more than `metres` apart. It spares most candidates the exact trigonometry. The
 * margin far exceeds the error of `Math`, so no result depends on the version of V8.
 */
function isFarBeyond(one: Coordinates, other: Coordinates, metres: number): boolean {
  const across = Math.sin(((other.longitude - one.longitude) * RADIANS) / 2);
  const along = Math.sin(((other.latitude - one.latitude) * RADIANS) / 2);
  const scale = Math.cos(one.latitude * RADIANS) * Math.cos(other.latitude * RADIANS);
  const chord = 2 * EARTH_RADIUS * Math.sqrt(along * along + scale * across * across);
  return chord > metres + ROUNDING_MARGIN_METRES;
}

/** Bounds the positions within a half-width and a half-height of the centre. The edge nearer to a pole is the wider. */
function boundsAround({ latitude, longitude }: Coordinates, halfWidth: number, halfHeight: number): Bounds {
  const rise = halfHeight / EARTH_RADIUS / RADIANS;
  const edge = latitude < 0 ? latitude - rise : latitude + rise;
  // An area that contains a pole has all longitudes.
  const span = Math.abs(edge) >= 90 ? Infinity : halfWidth / EARTH_RADIUS / cos(edge * RADIANS) / RADIANS;
  return { west: longitude - span, east: longitude + span, south: latitude - rise, north: latitude + rise };
}

export function circle(centre: Coordinates, radius: number): Area {
  return {
    centre,
    bounds: boundsAround(centre, radius, radius),
    reach: radius,
    distanceOf(position) {
      if (isFarBeyond(centre, position, radius)) return null;
      const metres = distance(centre, position);
      return metres > radius ? null : metres;
    },
  };
}

export function box(centre: Coordinates, width: number, height: number): Area {
  const [halfWidth, halfHeight] = [width / 2, height / 2];
  return {
    centre,
    bounds: boundsAround(centre, halfWidth, halfHeight),
    reach: Math.sqrt(halfWidth * halfWidth + halfHeight * halfHeight),
    distanceOf(position) {
      if (meridianDistance(position, centre) > halfHeight) return null;
      const onAxis = { longitude: centre.longitude, latitude: position.latitude };
      return distance(position, onAxis) > halfWidth ? null : distance(centre, position);
    },
  };
}

/** A polygon whose edges are straight in longitude and latitude. `onVertex` is called for each step of a loop. */
export function polygon(vertices: readonly Coordinates[], onVertex: () => void): Area {
  const bounds = { west: Infinity, east: -Infinity, south: Infinity, north: -Infinity };
  let [x, y, z] = [0, 0, 0];
  for (const { latitude, longitude } of vertices) {
    onVertex();
    bounds.west = Math.min(bounds.west, longitude);
    bounds.east = Math.max(bounds.east, longitude);
    bounds.south = Math.min(bounds.south, latitude);
    bounds.north = Math.max(bounds.north, latitude);
    const parallel = cos(latitude * RADIANS);
    x += parallel * cos(longitude * RADIANS);
    y += parallel * sin(longitude * RADIANS);
    z += sin(latitude * RADIANS);
  }
  // The centre is the direction of the sum of the vertices' unit vectors.
  const centre = { longitude: atan2(y, x) / RADIANS, latitude: atan2(z, Math.sqrt(x * x + y * y)) / RADIANS };
  const corners = [bounds.west, bounds.east].flatMap((longitude) =>
    [bounds.south, bounds.north].map((latitude) => distance(centre, { longitude, latitude })),
  );
  return {
    centre,
    bounds,
    reach: Math.max(...corners),
    distanceOf: (position) => (encloses(vertices, position, onVertex) ? distance(centre, position) : null),
  };
}

/** The even-odd rule: counts the edges that a ray from the position to the east crosses. */
function encloses(
  vertices: readonly Coordinates[],
  { latitude, longitude }: Coordinates,
  onVertex: () => void,
): boolean {
  let isInside = false;
  let to = vertices.at(-1) as Coordinates;
  for (const from of vertices) {
    onVertex();
    if (from.latitude > latitude !== to.latitude > latitude) {
      const shift = ((to.longitude - from.longitude) * (latitude - from.latitude)) / (to.latitude - from.latitude);
      if (longitude < shift + from.longitude) isInside = !isInside;
    }
    to = from;
  }
  return isInside;
}

/** The first guess of a grid whose cells are about as large as the area. Cells narrow towards the poles. */
function gridBitsOf({ centre, reach }: Area): number {
  if (reach === 0) return SCORE_BITS;
  let bits = -1;
  for (let metres = reach; metres < MAP_HALF_WIDTH; metres *= 2) bits++;
  const latitude = Math.abs(centre.latitude);
  return Math.max(1, Math.min(SCORE_BITS, bits - Number(latitude > 66) - Number(latitude > 80)));
}

/** True if the cell and its neighbours cover the bounds. */
function covers(cell: Cell, { east, north, south, west }: Bounds): boolean {
  return (
    boundsOf(neighbourOf(cell, 0, 1)).north >= north &&
    boundsOf(neighbourOf(cell, 0, -1)).south <= south &&
    boundsOf(neighbourOf(cell, 1, 0)).east >= east &&
    boundsOf(neighbourOf(cell, -1, 0)).west <= west
  );
}

/** The steps to the east and north from the centre's cell, in the order that unsorted replies show. */
const VISITS = [[0, 0], [0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]] as const; // prettier-ignore

/** The cells to search: that of the centre, and those of its neighbours that the area reaches. One may occur twice. */
export function cellsOf(area: Area): Cell[] {
  const { bounds, centre } = area;
  // The centroid of a polygon around a pole is off the map; the four cells of the coarsest grid are the whole map.
  let middle = isOnMap(centre) ? cellOf(centre, gridBitsOf(area)) : { column: 0, row: 0, bits: 1 };
  if (middle.bits > 1 && !covers(middle, bounds)) middle = cellOf(centre, middle.bits - 1);
  const own = boundsOf(middle);
  const isReached = ([east, north]: readonly [number, number]): boolean =>
    !(north < 0 && own.south < bounds.south) &&
    !(north > 0 && own.north > bounds.north) &&
    !(east < 0 && own.west < bounds.west) &&
    !(east > 0 && own.east > bounds.east);
  return VISITS.filter((step) => middle.bits === 1 || isReached(step)).map(([east, north]) =>
    neighbourOf(middle, east, north),
  );
}
