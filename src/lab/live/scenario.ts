import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Ajv } from 'ajv';
import { parse } from 'yaml';
import { assertDefined } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import {
  ORDERED_ENGINES,
  type Anomaly,
  type Engine,
  type OrderedEngine,
  type SavedTimeline,
  type ScenarioSummary,
  ENGINES,
} from './documents.js';
import { SAVED_FAULTS_MAX } from './timeline.js';
import { LAB_KEYSPACES, type LabKeyspace } from './topology.js';

/** The format of scenario files, which docs/lab.md describes. */
export interface Scenario {
  readonly title: string;
  readonly summary?: string;
  /** The number of replicas, or the replicas of each region, that the scenario is written for. */
  readonly needs?: { readonly replicas?: number; readonly regions?: Readonly<Record<string, number>> };
  /** Faults applied to the repaired cluster before the first step. */
  readonly setup?: readonly string[];
  readonly steps: readonly { readonly expect: string; readonly actions: readonly Action[] }[];
}

interface RequestAction {
  readonly in: LabKeyspace;
  readonly at: string;
  /** The client, whose session token follows it from replica to replica. */
  readonly by?: string;
  /** Repeats the request on the keys `<key>-1` to `<key>-<times>`. */
  readonly times?: number;
  readonly fails?: true;
}

export interface PutAction extends RequestAction {
  readonly put: string;
  readonly value: string;
  /** The key of an earlier `put`, whose lowest latency all of these writes must exceed. */
  readonly slower_than?: string;
}

export interface GetAction extends RequestAction {
  readonly get: string;
  /** The value, null for an absent key, or the siblings in any order. */
  readonly returns?: string | null | readonly string[];
  /** A fault applied while the read waits. The read must not succeed before it. */
  readonly meanwhile?: string;
}

/** Adds 1 to a counter, `times` times: with an increment in `merge`, and elsewhere with a read and a write. */
export interface CountAction extends Omit<RequestAction, 'fails'> {
  readonly count: string;
}

export type Action =
  | { readonly do: string; readonly at_ms?: number }
  | PutAction
  | GetAction
  | CountAction
  | { readonly agree: string; readonly in: LabKeyspace; readonly on?: string }
  | { readonly repaired: string }
  | { readonly leader: OrderedEngine; readonly not?: readonly string[] }
  | { readonly verdict: 'linearizable' | 'causal'; readonly in: Engine; readonly finds?: Anomaly };

/** Bounds that keep the history of a scenario small enough to be checked at once. */
const STEPS_MAX = 50;
const ACTIONS_MAX = 50;
const TIMES_MAX = 100;
const DAY_MS = 24 * 3600 * 1000;

const TEXT = { type: 'string', minLength: 1, maxLength: 2000 };
const WORD = { type: 'string', minLength: 1, maxLength: 64 };
const AT_MS = { type: 'integer', minimum: 0, maximum: DAY_MS };
const KEYSPACE = { enum: LAB_KEYSPACES };
const COUNT = { type: 'integer', minimum: 1, maximum: TIMES_MAX };
const REQUEST = { in: KEYSPACE, at: WORD, by: WORD, times: COUNT, fails: { const: true } };

function object(properties: object, ...required: readonly string[]): object {
  return { type: 'object', properties, required, additionalProperties: false };
}

function list(items: object, maxItems: number, minItems = 0): object {
  return { type: 'array', items, maxItems, minItems };
}

/** The schema of each action, by the member that names it. */
const ACTIONS = {
  do: object({ do: TEXT, at_ms: AT_MS }),
  put: object({ put: WORD, value: WORD, slower_than: WORD, ...REQUEST }, 'value', 'in', 'at'),
  get: object(
    { get: WORD, returns: { anyOf: [WORD, { type: 'null' }, list(WORD, 10)] }, meanwhile: TEXT, ...REQUEST },
    'in',
    'at',
  ),
  count: object({ count: WORD, in: KEYSPACE, at: WORD, by: WORD, times: COUNT }, 'in', 'at'),
  agree: object({ agree: WORD, in: KEYSPACE, on: WORD }, 'in'),
  repaired: object({ repaired: WORD }),
  leader: object({ leader: { enum: ORDERED_ENGINES }, not: list(WORD, 12) }),
  verdict: object(
    {
      verdict: { enum: ['linearizable', 'causal'] },
      in: { enum: ENGINES },
      finds: { enum: ['stale read', 'lost update', 'causality violation'] },
    },
    'in',
  ),
};

const ACTION = { type: 'object', minProperties: 1, dependencies: ACTIONS };

const SCENARIO = object(
  {
    title: TEXT,
    summary: TEXT,
    needs: object({ replicas: COUNT, regions: { type: 'object', additionalProperties: COUNT } }),
    setup: list(TEXT, ACTIONS_MAX),
    steps: list(object({ expect: TEXT, actions: list(ACTION, ACTIONS_MAX, 1) }, 'expect', 'actions'), STEPS_MAX, 1),
  },
  'title',
  'steps',
);

const TIMELINE = object(
  {
    setup: list(TEXT, SAVED_FAULTS_MAX),
    faults: list(object({ at_ms: AT_MS, fault: TEXT }, 'at_ms', 'fault'), SAVED_FAULTS_MAX, 1),
  },
  'faults',
);

/** Loaded on first use, because the lab's start does not need it. */
let validator: Ajv | null = null;

async function validate(schema: object, value: unknown, subject: string): Promise<void> {
  validator ??= new (await import('ajv')).Ajv();
  if (validator.validate(schema, value)) return;
  const { instancePath, message = '', params } = assertDefined(validator.errors?.[0], 'an invalid value has an error');
  const { additionalProperty, allowedValues } = params as { additionalProperty?: string; allowedValues?: string[] };
  const detail = additionalProperty ?? allowedValues?.join(', ');
  throw new KvorumError(
    'bad_request',
    `${subject}${instancePath} ${message}${detail === undefined ? '' : `: ${detail}`}`,
  );
}

/** Validates a parsed scenario file. Throws bad_request. */
export async function scenarioOf(value: unknown): Promise<Scenario> {
  await validate(SCENARIO, value, 'scenario');
  const scenario = value as Scenario;
  const kinds = Object.keys(ACTIONS);
  const other = scenario.steps
    .flatMap(({ actions }) => actions)
    .find((action) => !kinds.some((kind) => kind in action));
  if (other === undefined) return scenario;
  throw new KvorumError(
    'bad_request',
    `The action with ${Object.keys(other).join(', ')} needs one of ${kinds.join(', ')}`,
  );
}

/** Validates a parsed timeline file. Throws bad_request. */
export async function timelineOf(value: unknown): Promise<SavedTimeline> {
  const { faults, setup = [] } = (value ?? {}) as Partial<SavedTimeline>;
  if (faults === undefined)
    throw new KvorumError('bad_request', 'The file is not a saved timeline. Save, or kvorum lab save, writes one');
  await validate(TIMELINE, value, 'The saved timeline is damaged: timeline');
  return { setup, faults };
}

/** The scenario that replays a timeline. */
export function replayOf({ faults, setup }: SavedTimeline): Scenario {
  const actions = faults.map(({ at_ms, fault }) => ({ do: fault, at_ms }));
  const expect = 'The saved faults recur at their original intervals. Elections may have other winners.';
  return { title: 'Replay of a timeline', setup, steps: [{ expect, actions }] };
}

type Replicas = readonly { readonly name: string; readonly region: string | null }[];

/** Why a scenario cannot run on these replicas; null if it can. */
export function unmetNeed({ needs = {} }: Scenario, replicas: Replicas): string | null {
  if (replicas.length < (needs.replicas ?? 0)) return `needs at least ${needs.replicas} replicas`;
  if (needs.regions === undefined) return null;
  const regions = Object.entries(needs.regions);
  const wanted = regions.flatMap(([region, count]) => Array.from({ length: count }, () => region));
  if (wanted.join() === replicas.map(({ region }) => region).join()) return null;
  return `needs the regions ${regions.map(([region, count]) => `${region} (${count})`).join(', ')} of the default topology`;
}

/** The scenarios of the package. Their n1, n2, … stand for the lab's replicas in topology order. */
export class ShippedScenarios {
  readonly summaries: readonly ScenarioSummary[];
  readonly #byName = new Map<string, Scenario>();

  /** Reads the files `<position>-<name>.yaml` of a directory. */
  constructor(directory: string, replicas: Replicas) {
    const rename = (_key: unknown, value: unknown): unknown =>
      typeof value === 'string'
        ? value.replaceAll(/\bn(\d)\b/g, (name, position: string) => replicas[Number(position) - 1]?.name ?? name)
        : value;
    for (const file of readdirSync(directory).sort((one, other) => parseInt(one, 10) - parseInt(other, 10))) {
      const name = basename(file, '.yaml').replace(/^\d+-/, '');
      this.#byName.set(name, parse(readFileSync(join(directory, file), 'utf8'), rename) as Scenario);
    }
    this.summaries = [...this.#byName].map(([name, scenario]) => ({
      name,
      title: scenario.title,
      summary: scenario.summary ?? '',
      unavailable: unmetNeed(scenario, replicas),
    }));
  }

  /** Throws bad_request for an unknown name. */
  named(name: string): Promise<Scenario> {
    const scenario = this.#byName.get(name);
    if (scenario !== undefined) return scenarioOf(scenario);
    const known = [...this.#byName.keys()].join(', ');
    throw new KvorumError('bad_request', `There is no scenario ${JSON.stringify(name)}: use ${known}`);
  }
}
