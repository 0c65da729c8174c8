import { Ajv, type ValidateFunction } from 'ajv';
import { KvorumError } from '../../../base/errors/error.js';
import { CURRENT_RELEASE, PREVIOUS_RELEASE } from '../../../base/releases.js';
import { TYPES } from '../checks/merging/updates.js';
import { FAULT_CLASSES } from './faults.js';
import { NEMESES } from './nemesis/index.js';
import { MIXED_CLIENT_KINDS } from './mixed-clients.js';
import { DISASTER_KINDS, PLAN_VERSION, SIMULATED_ENGINES, type Plan } from './plan.js';

type Schema = Readonly<Record<string, unknown>>;

const CHANCE: Schema = { type: 'number', minimum: 0, maximum: 1 };
const WEIGHT: Schema = { type: 'number', minimum: 0 };
const MS: Schema = { type: 'number', minimum: 0, maximum: 86_400_000 };
const COUNT: Schema = { type: 'integer', minimum: 0, maximum: 1_000_000_000 };
const SEED: Schema = { type: 'integer', minimum: 0, maximum: 0xffff_ffff };

/** The schema of an object with exactly `properties`, and optionally those of `extra`. */
function exact(properties: Readonly<Record<string, Schema>>, extra: Readonly<Record<string, Schema>> = {}): Schema {
  const all = { ...properties, ...extra };
  return { type: 'object', properties: all, required: Object.keys(properties), additionalProperties: false };
}

function optional(names: readonly string[], schema: Schema): Schema {
  const properties = Object.fromEntries(names.map((name) => [name, schema]));
  return { type: 'object', properties, required: [], additionalProperties: false };
}

const LINKS = exact({
  loss: CHANCE,
  duplicate: CHANCE,
  corrupt: CHANCE,
  reorder: CHANCE,
  delayMinMs: MS,
  delayMeanMs: MS,
  slowTail: CHANCE,
  capacityBytes: { type: 'integer', minimum: 1024 },
});

const ENGINE_LIMITS = [
  'appendEntries',
  'appendBytes',
  'inflightMessages',
  'inflightBytes',
  'uncommittedBytes',
  'pendingReads',
  'forwardedProposals',
];

const KNOBS = exact(
  {
    tickMs: { type: 'integer', minimum: 1 },
    heartbeatMs: { type: 'integer', minimum: 1 },
    electionTimeoutMs: { type: 'array', items: { type: 'integer', minimum: 1 }, minItems: 2, maxItems: 2 },
    diskStallMs: { type: 'integer', minimum: 1 },
    requestTimeoutMs: { type: 'integer', minimum: 1 },
    leaseReads: { type: 'boolean' },
    segmentBytes: { type: 'integer', minimum: 1024 },
    checkpointBytes: { type: 'integer', minimum: 1024 },
    retainBytes: COUNT,
    engineLimits: optional(ENGINE_LIMITS, { type: 'integer', minimum: 1 }),
  },
  {
    asServer: { type: 'boolean' },
    quiesces: { type: 'boolean' },
    thrifty: { type: 'boolean' },
    paced: { type: 'boolean' },
    tunnels: { type: 'boolean' },
    smallDisks: { type: 'boolean' },
    repairs: { type: 'boolean' },
    writesAlone: { type: 'boolean' },
    founding: { enum: ['grown', 'replaced'] },
    exchangesAddresses: { type: 'boolean' },
    cacheBytes: COUNT,
    heapBytes: { type: 'integer', minimum: 1 },
    deadAfterMs: { type: 'integer', minimum: 0 },
    scrubRateBytes: { type: 'integer', minimum: 0 },
    regions: { type: 'integer', minimum: 1, maximum: 9 },
    racks: { type: 'integer', minimum: 1, maximum: 9 },
  },
);

const LEADERLESS_LIMITS = [
  'deltaBatches',
  'deltaBytes',
  'inflightBytes',
  'bufferedBatches',
  'bufferedBytes',
  'unpersistedBytes',
  'ensures',
  'origins',
  'clockJump',
  'clockCeiling',
];

const LEADERLESS = exact(
  {
    conflicts: { enum: ['lww', 'siblings', 'merge'] },
    gossipMs: { type: 'integer', minimum: 1 },
    sessionWaitMs: { type: 'integer', minimum: 1 },
    limits: optional(LEADERLESS_LIMITS, { type: 'integer', minimum: 1 }),
  },
  { reads: { enum: ['quorum'] } },
);

const SEMISYNC = exact(
  {
    writeQuorum: { type: 'integer', minimum: 0, maximum: 8 },
    promotion: { enum: ['auto', 'manual'] },
    allowAsync: { type: 'boolean' },
    maxLagMs: { type: 'integer', minimum: 1 },
    sessionWaitMs: { type: 'integer', minimum: 1 },
  },
  { delayMs: { type: 'array', items: MS, minItems: 2, maxItems: 2 } },
);

const PLACED = exact(
  {
    regions: { type: 'integer', minimum: 1, maximum: 3 },
    partitions: { enum: [1, 2, 4, 8] },
    perRegion: { type: 'boolean' },
  },
  { copies: { type: 'integer', minimum: 1, maximum: 7 } },
);

const SEMISYNC_CLIENT = exact({
  reads: exact({ leader: WEIGHT, strong: WEIGHT, follower: WEIGHT, bounded: WEIGHT }),
  boundMs: { type: 'integer', minimum: 1 },
  tokens: { type: 'boolean' },
});

const LEVELS = exact({ one: WEIGHT, quorum: WEIGHT, all: WEIGHT });
const LEADERLESS_CLIENT = exact({ reads: LEVELS, writes: LEVELS, expiry: CHANCE, blind: CHANCE });

const CLIENT = exact(
  {
    id: { type: 'string', minLength: 1, maxLength: 32 },
    seed: SEED,
    operations: COUNT,
    keys: { type: 'integer', minimum: 1, maximum: 1000 },
    mix: exact({ put: WEIGHT, get: WEIGHT, append: WEIGHT, cas: WEIGHT, delete: WEIGHT, increment: WEIGHT }),
    reads: exact({ linearizable: WEIGHT, lease: WEIGHT, stale: WEIGHT }),
    session: { type: 'boolean' },
    retry: CHANCE,
    hedge: CHANCE,
    thinkMeanMs: MS,
    timeoutMs: { type: 'integer', minimum: 1 },
    loyalty: CHANCE,
    paddingBytes: { type: 'integer', minimum: 0, maximum: 65_536 },
  },
  { leaderless: LEADERLESS_CLIENT, semisync: SEMISYNC_CLIENT },
);

const MERGING = exact({
  types: { type: 'array', items: { enum: TYPES }, minItems: 1 },
  removals: CHANCE,
  expiry: CHANCE,
  otherTypes: CHANCE,
  large: CHANCE,
});

const EXPIRING = exact({ clients: { type: 'integer', minimum: 1, maximum: 64 }, rounds: COUNT, seed: SEED });

const TRANSACTING = exact(
  {
    clients: { type: 'integer', minimum: 1, maximum: 64 },
    rounds: COUNT,
    tags: { type: 'integer', minimum: 1, maximum: 16 },
    keys: { type: 'integer', minimum: 1, maximum: 1000 },
    watchers: { type: 'integer', minimum: 0, maximum: 64 },
    seed: SEED,
  },
  { collections: { type: 'boolean' } },
);

/** The releases that share a cluster. */
const RELEASE: Schema = { enum: [PREVIOUS_RELEASE.name, CURRENT_RELEASE.name] };

const MIXED = exact(
  {
    isCreated: { type: 'boolean' },
    partitions: { enum: [1, 2, 4, 8] },
    clocksAheadMs: { type: 'array', items: { type: 'integer' }, maxItems: 9 },
    clients: {
      type: 'array',
      items: exact({ kind: { enum: MIXED_CLIENT_KINDS }, seed: SEED, fromMs: MS, thinkMeanMs: MS }),
      maxItems: 64,
    },
  },
  {
    copies: { type: 'integer', minimum: 1, maximum: 7 },
    setupMs: MS,
    archive: exact(
      { seed: SEED, archivers: { enum: [1, 2] }, keepMs: { ...MS, minimum: 1000 } },
      { reverts: { type: 'boolean' } },
    ),
    disasters: {
      type: 'array',
      items: exact({ kind: { enum: DISASTER_KINDS }, isInSplit: { type: 'boolean' }, seed: SEED }),
    },
    calm: exact({ ballastBytes: COUNT }),
    releases: { type: 'array', items: RELEASE, maxItems: 9 },
  },
);

const NEMESIS = exact({
  atMs: MS,
  nemesis: { enum: [...NEMESES.keys()] },
  seed: SEED,
  options: { type: 'object', additionalProperties: { type: ['string', 'number', 'boolean'] } },
});

export const PLAN_SCHEMA: Schema = exact(
  {
    version: { const: PLAN_VERSION },
    seed: SEED,
    engine: { enum: SIMULATED_ENGINES },
    replicas: { type: 'integer', minimum: 1, maximum: 9 },
    expected: { type: 'integer', minimum: 0, maximum: 100 },
    faults: { type: 'array', items: { enum: FAULT_CLASSES }, uniqueItems: true },
    knobs: KNOBS,
    network: LINKS,
    disk: exact({ syncMeanMs: MS, slowTail: CHANCE }),
    clientLinks: exact({ requestLoss: CHANCE, replyLoss: CHANCE, delayMinMs: MS, delayMeanMs: MS }),
    clients: { type: 'array', items: CLIENT, maxItems: 64 },
    nemeses: { type: 'array', items: NEMESIS, maxItems: 1000 },
    settled: { type: 'boolean' },
    safetyMs: MS,
    livenessMs: MS,
    healAll: { type: 'boolean' },
  },
  {
    leaderless: LEADERLESS,
    semisync: SEMISYNC,
    placed: PLACED,
    expiring: EXPIRING,
    transacting: TRANSACTING,
    merging: MERGING,
    mixed: MIXED,
  },
);

let validate: ValidateFunction<Plan> | undefined;

/** Validates a plan read from a file. Throws `usage` with the first problem. */
export function checkPlan(value: unknown): Plan {
  validate ??= new Ajv({ allErrors: true, allowUnionTypes: true, strict: true }).compile<Plan>(PLAN_SCHEMA);
  if (!validate(value)) {
    const [first] = validate.errors ?? [];
    throw invalid(`${first?.instancePath === '' ? 'the plan' : (first?.instancePath ?? '')} ${first?.message ?? ''}`);
  }
  const isLeaderless = value.engine === 'lww' || value.engine === 'causal';
  if (isLeaderless !== (value.leaderless !== undefined))
    throw invalid('the field leaderless does not match the engine');
  if ((value.engine === 'semisync') !== (value.semisync !== undefined))
    throw invalid('the field semisync does not match the engine');
  if (value.knobs.electionTimeoutMs[0] > value.knobs.electionTimeoutMs[1]) throw invalid('electionTimeoutMs is empty');
  for (const [at, { nemesis, options }] of value.nemeses.entries()) checkOptions(at, nemesis, options);
  return value;
}

/** Validates an action's options: all are present, strings are among the choices, and numeric options are numbers. */
function checkOptions(at: number, name: string, options: Readonly<Record<string, unknown>>): void {
  const choices = NEMESES.get(name)?.choices ?? {};
  const unknown = Object.keys(options).find((option) => choices[option] === undefined);
  if (unknown !== undefined) throw invalid(`/nemeses/${at}: ${name} has no option ${unknown}`);
  for (const [option, allowed] of Object.entries(choices)) {
    const given = options[option];
    const isRight = typeof given === 'number' ? typeof allowed[0] === 'number' : allowed.some((each) => each === given);
    if (!isRight) throw invalid(`/nemeses/${at}: ${name} cannot have ${option} = ${JSON.stringify(given)}`);
  }
}

function invalid(what: string): KvorumError {
  return new KvorumError('usage', `Not a plan of the simulator: ${what}`);
}
