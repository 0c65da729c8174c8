import type { Prng } from './prng.js';

/**
 * Numbered seats, of which each element of a population has exactly one. Drawing seats until one is occupied gives every
 * element the same chance, without a count or a rank of the elements. Seats are valid until the population changes.
 */
export interface Seats<T> {
  readonly count: number;
  /** Returns undefined for an empty seat, and null for one whose record had to be read to find it dead. */
  occupantOf(seat: number): T | null | undefined;
}

/** The bounds of one draw, each a few milliseconds of work. */
const DRAW_MAX = { seats: 8192, dead: 256 } as const;

/** Draws an occupant. Returns null if there are too few to find one in bounded time. */
export function drawOccupant<T>(seats: Seats<T>, random: Prng, onSeat?: () => void): T | null {
  if (seats.count === 0) return null;
  for (let tried = 0, dead = 0; tried < DRAW_MAX.seats && dead < DRAW_MAX.dead; tried++) {
    onSeat?.();
    // One float has 32 bits, which would reach only some of the seats of a large store.
    const fraction = random.float() + random.float() / 2 ** 32;
    const occupant = seats.occupantOf(Math.min(Math.floor(fraction * seats.count), seats.count - 1));
    if (occupant === null) dead++;
    else if (occupant !== undefined) return occupant;
  }
  return null;
}

/** The seats of several disjoint populations. */
export function joinSeats<T>(parts: readonly Seats<T>[]): Seats<T> {
  return {
    count: parts.reduce((sum, { count }) => sum + count, 0),
    occupantOf(seat) {
      let rest = seat;
      for (const part of parts) {
        if (rest < part.count) return part.occupantOf(rest);
        rest -= part.count;
      }
      return undefined;
    },
  };
}

/** Converts the occupants. Those for which `convert` returns null are dead. */
export function mapSeats<From, To>(seats: Seats<From>, convert: (occupant: From) => To | null): Seats<To> {
  return {
    count: seats.count,
    occupantOf(seat) {
      const occupant = seats.occupantOf(seat);
      if (occupant === undefined) return undefined;
      return occupant === null ? null : convert(occupant);
    },
  };
}
