/** Parses the arguments of GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. */
import { HEAP, type Meter } from '../kv/collections/meter.js';
import type { SortedSet } from '../kv/collections/sorted-set.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { box, circle, polygon, type Area } from './algorithms/geo-areas.js';
import { positionOf, type Coordinates } from './algorithms/geohash.js';
import { cStringOf, doubleOf, integerOf, wordOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { parsePosition, parseUnit } from './geo-values.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import type { Transaction } from './types.js';

/** The argument layout that a geo command's name implies. */
export interface QueryForm {
  readonly name: string;
  /** The GEORADIUS commands begin with a centre and a radius; GEOSEARCH takes both as options. */
  readonly centre: 'position' | 'member' | 'option';
  /** The destination is the first argument, or follows the option STORE or STOREDIST. */
  readonly destination?: 'first' | 'option';
}

export interface Query {
  /** Null if the centre is a member of a key that does not exist. */
  readonly area: Area | null;
  /** The length of the unit of distances, in metres. */
  readonly unit: number;
  /** 1 for the nearest first, -1 for the farthest first, and 0 for the order in which members are found. */
  readonly order: number;
  /** The limit for the number of matches; Infinity for none. */
  readonly count: number;
  readonly destination: Uint8Array | null;
  /** The options without a value that were given. */
  readonly flags: ReadonlySet<Flag>;
}

type Flag = 'withdist' | 'withhash' | 'withcoord' | 'any' | 'storedist';

/** Work units for a step over a polygon's vertices, at the cost of the first pass. */
const VERTEX_WORK = 20;
const INT32_LIMIT = 2n ** 31n;
/** The characters of a member that an error repeats. */
const SHOWN_MEMBER_MAX = 1024;

class QueryParser {
  readonly #form: QueryForm;
  readonly #args: Arguments;
  readonly #set: SortedSet | null;
  readonly #meter: Meter;
  /** True if errors are worded as in Redis 7.4, and not as in Valkey 9. */
  readonly #isRedis: boolean;
  readonly #flags = new Set<Flag>();
  #at: number;
  #origin: 'frommember' | 'fromlonlat' | null = null;
  #shape: 'byradius' | 'bybox' | 'bypolygon' | null = null;
  #centre: Coordinates | null = null;
  /** The radius, or the width and the height, in `#unit`. */
  #lengths: readonly number[] = [];
  #vertices: Coordinates[] = [];
  #unit = 1;
  #order = 0;
  #count = Infinity;
  #destination: Uint8Array | null;

  constructor(form: QueryForm, args: Arguments, set: SortedSet | null, { budget, level }: Transaction) {
    this.#form = form;
    this.#args = args;
    this.#set = set;
    this.#meter = budget;
    this.#isRedis = level >= REDIS_7_4_LEVEL;
    this.#destination = form.destination === 'first' ? (args[0] ?? null) : null;
    this.#at = form.destination === 'first' ? 2 : 1;
  }

  parse(): Query | ErrorReply {
    let error = this.#leadingArguments();
    while (error === null && this.#at < this.#args.length) error = this.#option(wordOf(this.#next()));
    error ??= this.#conflict();
    if (error !== null) return error;
    // The nearest members are meant, unless ANY lets the search stop early.
    const order = this.#order || Number(this.#count < Infinity && !this.#flags.has('any'));
    const [unit, count, destination, flags] = [this.#unit, this.#count, this.#destination, this.#flags];
    return { area: this.#area(), unit, order, count, destination, flags };
  }

  #next(): Uint8Array | undefined {
    return this.#args[this.#at++];
  }

  #leadingArguments(): ErrorReply | null {
    const { centre } = this.#form;
    if (centre === 'option') return null;
    const error = centre === 'position' ? this.#position() : this.#member();
    if (error !== null || this.#centre !== null) return error ?? this.#radius();
    // Redis does not look at the radius around a member of a missing key.
    this.#at += 2;
    return null;
  }

  #option(option: string): ErrorReply | null {
    const left = this.#args.length - this.#at;
    const { centre, destination } = this.#form;
    if (option === 'withdist' || option === 'withhash' || option === 'withcoord' || option === 'any') {
      this.#flags.add(option);
    } else if (option === 'asc' || option === 'desc') this.#order = option === 'asc' ? 1 : -1;
    else if (option === 'count' && left > 0) {
      const count = integerOf(this.#next());
      if (count === null) return NOT_AN_INTEGER;
      if (count <= 0n) return { error: 'ERR COUNT must be > 0' };
      this.#count = Number(count);
    } else if ((option === 'store' || option === 'storedist') && destination === 'option' && left > 0) {
      this.#destination = this.#next() ?? null;
      this.#flags[option === 'store' ? 'delete' : 'add']('storedist');
    } else if (option === 'storedist' && destination === 'first') this.#flags.add(option);
    else return centre === 'option' ? this.#areaOption(option, left) : SYNTAX_ERROR;
    return null;
  }

  /** An option for the centre or the shape may be repeated, but not mixed with another one. */
  #areaOption(option: string, left: number): ErrorReply | null {
    if ((option === 'frommember' && left >= 1) || (option === 'fromlonlat' && left >= 2)) {
      if ((this.#origin ??= option) !== option || this.#shape === 'bypolygon') return SYNTAX_ERROR;
      return option === 'frommember' ? this.#member() : this.#position();
    }
    const isShape = option === 'byradius' || option === 'bybox' || option === 'bypolygon';
    if (!isShape || left < (option === 'bybox' ? 3 : 2) || (this.#shape ??= option) !== option) return SYNTAX_ERROR;
    if (option === 'bypolygon') return this.#origin === null ? this.#polygon() : SYNTAX_ERROR;
    if (option === 'byradius') return this.#radius();
    return this.#lengthsAndUnit(['width', 'height'], 'height or width');
  }

  #position(): ErrorReply | null {
    const position = parsePosition(this.#next(), this.#next());
    if (isError(position)) return position;
    this.#centre = position;
    return null;
  }

  #member(): ErrorReply | null {
    const member = this.#next() as Uint8Array;
    if (this.#set === null) return null;
    const score = this.#set.scoreOf(member);
    if (score === null) {
      if (this.#isRedis) return { error: 'ERR could not decode requested zset member' };
      const shown = cStringOf(member.subarray(0, SHOWN_MEMBER_MAX)).replaceAll(/[\r\n]/g, ' ');
      return { error: `ERR member ${shown} does not exist` };
    }
    this.#centre = positionOf(score);
    return null;
  }

  #radius(): ErrorReply | null {
    return this.#lengthsAndUnit(['radius'], 'radius');
  }

  #lengthsAndUnit(names: readonly string[], subject: string): ErrorReply | null {
    const lengths: number[] = [];
    for (const name of names) {
      const length = doubleOf(this.#next());
      if (length === null) return { error: `ERR need numeric ${name}` };
      lengths.push(length);
    }
    if (lengths.some((length) => length < 0)) return { error: `ERR ${subject} cannot be negative` };
    const unit = parseUnit(this.#next());
    if (isError(unit)) return unit;
    this.#lengths = lengths;
    this.#unit = unit;
    return null;
  }

  #polygon(): ErrorReply | null {
    const count = integerOf(this.#next());
    if (count === null || count >= INT32_LIMIT || count < -INT32_LIMIT)
      return { error: 'ERR invalid number of vertices' };
    if (count < 3n || 2 * Number(count) > this.#args.length - this.#at) {
      return { error: 'ERR GEOSEARCH BYPOLYGON must have at least 3 vertices' };
    }
    this.#meter.hold(HEAP.object * Number(count));
    this.#vertices = [];
    while (this.#vertices.length < count) {
      const vertex = parsePosition(this.#next(), this.#next());
      if (isError(vertex)) return vertex;
      this.#vertices.push(vertex);
    }
    return null;
  }

  #conflict(): ErrorReply | null {
    const flags = this.#flags;
    const name = this.#form.name.toUpperCase();
    const isSearch = this.#form.centre === 'option';
    if (this.#destination !== null && (flags.has('withdist') || flags.has('withhash') || flags.has('withcoord'))) {
      const subject = isSearch ? name : 'STORE option in GEORADIUS';
      return { error: `ERR ${subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options` };
    }
    if (isSearch && this.#origin === null && this.#shape !== 'bypolygon') {
      return { error: `ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${name}` };
    }
    if (isSearch && this.#shape === null) {
      return {
        error: `ERR exactly one of ${this.#isRedis ? 'BYRADIUS and BYBOX' : 'BYRADIUS, BYBOX and BYPOLYGON'} can be specified for ${name}`,
      };
    }
    return flags.has('any') && this.#count === Infinity
      ? { error: 'ERR the ANY argument requires COUNT argument' }
      : null;
  }

  #area(): Area | null {
    if (this.#shape === 'bypolygon') return polygon(this.#vertices, () => this.#meter.chargeLocal(VERTEX_WORK));
    const [width = 0, height] = this.#lengths.map((length) => length * this.#unit);
    if (this.#centre === null) return null;
    return height === undefined ? circle(this.#centre, width) : box(this.#centre, width, height);
  }
}

/** Parses a query. If its centre is a member, the position is looked up in `set`. */
export function parseQuery(
  form: QueryForm,
  args: Arguments,
  set: SortedSet | null,
  tx: Transaction,
): Query | ErrorReply {
  return new QueryParser(form, args, set, tx).parse();
}
