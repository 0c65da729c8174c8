import { KvorumError } from '../../../base/errors/error.js';
import { isJsonObject, type JsonObject } from '../format/json.js';
import { asksForNoExpiry, nearMiss, unmetRequest, type Place } from './name-intent.js';
import { printable } from '../format/query.js';
import { objectOf, type Described, type JsonSchema, type Properties } from './json-schema.js';

/** Fields that handlers refuse with a specific message where they do not apply. */
const REFUSED_ELSEWHERE: readonly string[] = ['ttl_ms', 'context'];
/** The most distinct unknown members in one body. Comparing each with all known names takes some microseconds. */
const UNKNOWN_MEMBERS_MAX = 1000;
/** Members in which clients of other stores wrap the options of a write. */
const WRAPPERS = /^(?:options?|opts|params|parameters|settings|config)$/i;

interface RouteFacts {
  /** False for a read-only route. */
  readonly changes: boolean;
  readonly perKeyspace: boolean;
}

/** The state of the name check for one body. */
interface BodyCheck {
  /** The keyspace that the path names or implies. */
  readonly keyspace: string;
  /** Unknown names that were found harmless, by the object type in which they occur. */
  readonly compared: Map<Properties, Set<string>>;
}

/**
 * Checks the names of a request against the fields of its route. An unknown name is ignored, unless the client evidently asks for
 * something by it that would not happen: with `ttl` instead of `ttl_ms` a key would never expire.
 */
export class KnownNames {
  readonly #parameters: readonly string[];
  readonly #body: JsonSchema;
  readonly #route: RouteFacts;

  constructor(route: RouteFacts, fields: readonly Described[]) {
    const all = [...fields.map(({ query }) => query), ...fields.map(({ body }) => body)];
    this.#parameters = [...new Set(all.flatMap((properties) => Object.keys(properties ?? {})))];
    this.#body = objectOf(...fields);
    this.#route = route;
  }

  /** Checks the query's parameter names. `keyspace` is the one that the path names or implies. Throws bad_request. */
  checkQuery(query: ReadonlyMap<string, string>, keyspace: string): void {
    const known = this.#parameters;
    for (const [name, value] of query) {
      if (known.includes(name) || (this.#route.perKeyspace && REFUSED_ELSEWHERE.includes(name))) {
        query.get(name); // Throws for a repeated or malformed parameter, before the request has any effect.
      } else if (!this.#namesOwnKeyspace(name, value, keyspace) && !asksForNoExpiry(name, value)) {
        refuseNearMiss('parameter', name, known);
        const place: Place = {
          kind: 'parameter',
          changes: this.#route.changes,
          known,
          has: (other) => query.has(other),
        };
        if (this.#route.changes || this.#route.perKeyspace) refuseUnmet(name, value, place);
      }
    }
  }

  /** Checks the member names of a body. Throws bad_request. */
  checkBody(body: JsonObject, keyspace: string): void {
    this.#checkMembers(this.#body, body, { keyspace, compared: new Map() });
  }

  /** Checks a value against its schema recursively, and lists element by element. */
  #checkMembers(schema: JsonSchema, value: unknown, check: BodyCheck): void {
    if (Array.isArray(value)) {
      const items = schema['items'] as JsonSchema | undefined;
      if (items !== undefined) for (const element of value) this.#checkMembers(items, element, check);
      return;
    }
    const properties = schema['properties'] as Properties | undefined;
    if (properties === undefined || !isJsonObject(value)) return;
    for (const name of Object.keys(value)) {
      if (Object.hasOwn(properties, name)) this.#checkMembers(properties[name] ?? {}, value[name], check);
      else if (!REFUSED_ELSEWHERE.includes(name)) {
        this.#checkUnknownMember(name, value, properties, check);
        if (WRAPPERS.test(name)) this.#checkWrapped(name, value[name], properties, check);
      }
    }
  }

  /** Checks the members of a wrapper such as `"options": {…}`, which no route reads, as if they stood beside it. */
  #checkWrapped(wrapper: string, options: unknown, properties: Properties, check: BodyCheck): void {
    if (!this.#route.perKeyspace || !this.#route.changes || !isJsonObject(options)) return;
    for (const [name, value] of Object.entries(options)) {
      if (!Object.hasOwn(properties, name)) this.#checkUnknownMember(name, options, properties, check);
      else if (value !== null && !asksForNoExpiry(name, value))
        throw unknown('member', name, `it belongs outside of ${wrapper}`);
    }
  }

  #checkUnknownMember(name: string, object: JsonObject, properties: Properties, check: BodyCheck): void {
    const value = object[name];
    // A null member requests nothing, except as the `expected` of a compare-and-set.
    if ((value === null && name !== 'expected') || this.#namesOwnKeyspace(name, value, check.keyspace)) return;
    if (asksForNoExpiry(name, value)) return;
    const known = Object.keys(properties);
    const compared = check.compared.get(properties) ?? new Set();
    if (!compared.has(name)) {
      if (compared.size >= UNKNOWN_MEMBERS_MAX) {
        throw new KvorumError('request_too_large', `The body has more than ${UNKNOWN_MEMBERS_MAX} unknown members`);
      }
      // An echoed response may contain `keyspaces` beside its `keyspace`.
      if (!name.endsWith('s') || !Object.hasOwn(object, name.slice(0, -1))) refuseNearMiss('member', name, known);
      this.#refuseMisplaced(name);
      check.compared.set(properties, compared.add(name));
    }
    const place: Place = {
      kind: 'member',
      changes: this.#route.changes,
      known,
      has: (other) => Object.hasOwn(object, other),
    };
    if (this.#route.changes || this.#route.perKeyspace) refuseUnmet(name, value, place);
  }

  /**
   * Refuses a known field in a place where it is not read. `forward` is exempt: it changes who answers, not the result.
   */
  #refuseMisplaced(name: string): void {
    if (name === 'forward' || !this.#parameters.includes(name)) return;
    const isMember = Object.hasOwn(this.#body['properties'] as Properties, name);
    throw unknown('member', name, `it belongs ${isMember ? 'at the top level of the body' : 'in the query'}`);
  }

  /** True for a `keyspace` field that repeats the path. Throws if it contradicts the path of a key route. */
  #namesOwnKeyspace(name: string, value: unknown, keyspace: string): boolean {
    if (name !== 'keyspace') return false;
    if (value === keyspace || !this.#route.perKeyspace) return value === keyspace;
    throw new KvorumError('bad_request', 'The keyspace is a part of the path: /keyspaces/{keyspace}/kv');
  }
}

function refuseNearMiss(kind: Place['kind'], name: string, known: readonly string[]): void {
  const near = nearMiss(name, known);
  if (near !== null) throw unknown(kind, name, `did you mean ${near}?`);
}

function refuseUnmet(name: string, value: unknown, place: Place): void {
  const unmet = unmetRequest(name, value, place);
  if (unmet === null) return;
  const others = place.known.length === 0 ? 'this path takes none' : `there are ${place.known.join(', ')}`;
  throw unknown(place.kind, name, unmet.instead === null ? others : `did you mean ${unmet.instead}?`);
}

function unknown(kind: Place['kind'], name: string, hint: string): KvorumError {
  return new KvorumError('bad_request', `There is no ${kind} ${printable(name)} here: ${hint}`);
}
