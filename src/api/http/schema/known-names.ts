import { KvorumError } from '../../../base/errors/error.js';
import { isJsonObject, type JsonObject } from '../format/json.js';
import { asksForNoExpiry, nearMiss, unmetRequest, type Place } from './name-intent.js';
import { printable } from '../format/query.js';
import { objectOf, type Described, type JsonSchema, type Properties } from './json-schema.js';

/** Fields that handlers refuse with a specific message where they do not apply. */
const REFUSED_ELSEWHERE: readonly string[] = ['ttl_ms', 'context'];
/** The members of an item in a response that ask for nothing when the item is sent back. */
const ECHOED: ReadonlySet<string> = new Set(
  'key key_base64 value value_base64 revision create_revision version siblings type length found'.split(' '),
);

interface RouteFacts {
  /** False for a read-only route. */
  readonly changes: boolean;
  readonly perKeyspace: boolean;
  /** The members of the matching read's response. */
  readonly echoed: readonly string[];
}

/**
 * Checks the names of a request against the fields of its route. An unknown member of a body is refused. An unknown parameter is
 * ignored, unless the client evidently asks for something by it that would not happen: with `ttl` instead of `ttl_ms` a key would never expire.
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
        const { changes, perKeyspace } = this.#route;
        const near = nearMiss(name, known);
        const place: Place = { changes, known, has: (other) => query.has(other) };
        const unmet = changes || perKeyspace ? unmetRequest(name, value, place) : null;
        if (near !== null || unmet !== null) throw unknown('parameter', name, hintOf(near ?? unmet?.instead, known));
      }
    }
  }

  /** Checks the member names of a body. Throws bad_request. */
  checkBody(body: JsonObject, keyspace: string): void {
    this.#checkMembers(this.#body, body, keyspace);
  }

  /** Checks a value against its schema recursively, and lists element by element. */
  #checkMembers(schema: JsonSchema, value: unknown, keyspace: string): void {
    if (Array.isArray(value)) {
      const items = schema['items'] as JsonSchema | undefined;
      if (items !== undefined) for (const element of value) this.#checkMembers(items, element, keyspace);
      return;
    }
    for (const form of (schema['anyOf'] ?? []) as readonly JsonSchema[]) this.#checkMembers(form, value, keyspace);
    const properties = schema['properties'] as Properties | undefined;
    if (properties === undefined || !isJsonObject(value)) return;
    for (const name of Object.keys(value)) {
      if (Object.hasOwn(properties, name)) this.#checkMembers(properties[name] ?? {}, value[name], keyspace);
      else if (!this.#isHarmless(name, value, properties, keyspace))
        throw unknown('member', name, this.#hintFor(name, value, Object.keys(properties)));
    }
  }

  /** Whether an unknown member of `object` asks for nothing, or is left to the handler. */
  #isHarmless(name: string, object: JsonObject, properties: Properties, keyspace: string): boolean {
    const value = object[name];
    // A null member requests nothing, except as the `expected` of a compare-and-set.
    if (value === null) return name !== 'expected';
    if (this.#namesOwnKeyspace(name, value, keyspace) || asksForNoExpiry(name, value)) return true;
    if (this.#route.echoed.includes(name) || (name === 'revision' && 'entries' in properties && isListOfItems(object)))
      return true;
    if (!this.#route.perKeyspace || 'exists' in properties) return false;
    if (REFUSED_ELSEWHERE.includes(name) && properties === this.#body['properties']) return true;
    // Without `ttl_ms`, an item that has an expiry would lose it.
    const isEchoed =
      ECHOED.has(name) || name === 'context' || (name === 'expires_at_ms' && !losesExpiry(object, properties));
    return isEchoed && isItem(object) && ('value' in properties || 'key' in properties);
  }

  #hintFor(name: string, object: JsonObject, known: readonly string[]): string {
    if (this.#parameters.includes(name)) {
      const isMember = Object.hasOwn(this.#body['properties'] as Properties, name);
      return `it belongs ${isMember ? 'at the top level of the body' : 'in the query'}`;
    }
    const place: Place = { changes: true, known, has: (other) => Object.hasOwn(object, other) };
    return hintOf(nearMiss(name, known) ?? unmetRequest(name, object[name], place)?.instead, known);
  }

  /** True for a `keyspace` field that repeats the path. Throws if it contradicts the path of a key route. */
  #namesOwnKeyspace(name: string, value: unknown, keyspace: string): boolean {
    if (name !== 'keyspace') return false;
    if (value === keyspace || !this.#route.perKeyspace) return value === keyspace;
    throw new KvorumError('bad_request', 'The keyspace is a part of the path: /keyspaces/{keyspace}/kv');
  }
}

/** Every item of a response has these two members. A `revision` alone is meant as a condition. */
function isItem(object: JsonObject): boolean {
  return Object.hasOwn(object, 'revision') && Object.hasOwn(object, 'version');
}

/** True for the response of `mget`. */
function isListOfItems({ entries }: JsonObject): boolean {
  return Array.isArray(entries) && entries.every((entry) => isJsonObject(entry) && isItem(entry));
}

function losesExpiry(item: JsonObject, properties: Properties): boolean {
  return 'value' in properties && !Object.hasOwn(item, 'ttl_ms');
}

function hintOf(meant: string | null | undefined, known: readonly string[]): string {
  if (typeof meant === 'string') return `did you mean ${meant}?`;
  return known.length === 0 ? 'this path takes none' : `there are ${known.join(', ')}`;
}

function unknown(kind: 'parameter' | 'member', name: string, hint: string): KvorumError {
  return new KvorumError('bad_request', `There is no ${kind} ${printable(name)} here: ${hint}`);
}
