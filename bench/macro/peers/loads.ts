/** A kind of request. Its rows share a newly started system and one warm-up. */
export interface Work {
  readonly name: string;
  /** The query parameters of resp-driver.ts; absent for BullMQ jobs. */
  readonly request?: { readonly command: string; readonly lua?: string } | { readonly script: string };
  readonly isRead?: true;
  readonly isHttp?: true;
  /** Whether etcd has this request. */
  readonly inEtcd?: true;
  readonly hasLeases?: true;
  /** The number of keys, fields or members; 10,000 by default. */
  readonly keys?: number;
  /** Whether the request runs once for each key before the warm-up. */
  readonly isLoaded?: true;
  /** The request that runs for each key instead, if this one does not create the data. */
  readonly loader?: Work;
  /** The warm-up of a request that is too slow for the usual one. */
  readonly warmUp?: { readonly shape: Shape; readonly operations: number };
  /** 256 by default. */
  readonly valueBytes?: number;
}

/** The concurrency with which requests are sent. */
export interface Shape {
  readonly shape: string;
  readonly clients: number;
  readonly pipeline: number;
  /** Runs as an open loop, at half of the rate that the system reaches with this concurrency. */
  readonly isOpenLoop?: true;
}

/** One row of the comparison. */
export interface Load extends Shape {
  readonly id: string;
  readonly work: Work;
  /**
   * A row with a phase runs each system alone, from its start. In each round, `cold` measures its first seconds, and `sustained`
   * the end of a load without pauses. `aged` measures the last of several minutes, once.
   */
  readonly phase?: 'cold' | 'sustained' | 'aged';
}

export const SERIAL = { shape: 'serial', clients: 1, pipeline: 1 } as const;
const CLIENTS = { shape: '50 clients', clients: 50, pipeline: 1 } as const;
export const PIPELINED = { shape: '800 in flight', clients: 50, pipeline: 16 } as const;
const HTTP = { shape: '64 clients', clients: 64, pipeline: 1 } as const;
const concurrency = (clients: number): Shape => ({ shape: `concurrency ${clients}`, clients, pipeline: 1 });

export const WRITE: Work = { name: 'write', request: { command: 'SET <key> <value>' }, inEtcd: true };
const MILLION: Work = { ...WRITE, name: 'write, 1 million keys', keys: 1_000_000, isLoaded: true };
const READ: Work = { name: 'read', request: { command: 'GET <key>' }, isRead: true, inEtcd: true };
const LEASE: Work = { name: 'read under a lease', request: { command: 'GET <key>' }, isRead: true, hasLeases: true };
const EXPIRY: Work = { name: 'write with expiry', request: { command: 'SET <key> <value> EX 600' }, keys: 100_000 };
const HSET: Work = { name: 'HSET', request: { command: 'HSET hash <key> <value>' }, valueBytes: 32, isLoaded: true };
const LPUSH: Work = { name: 'LPUSH', request: { command: 'LPUSH list <value>' }, valueBytes: 32 };
const ZADD: Work = { name: 'ZADD', request: { command: 'ZADD zset <score> <key>' }, keys: 100_000, isLoaded: true };
const HSET_SMALL: Work = {
  ...HSET,
  name: 'HSET, small hashes',
  request: { command: 'HSET hash:<key> field<digit> <value>' },
};
const INCR: Work = { name: 'INCR', request: { command: 'INCR counter:<key>' }, isLoaded: true };
const LEADERBOARD: Work = {
  ...ZADD,
  name: 'leaderboard',
  request: { command: 'ZINCRBY zset <score> <key>; ZREVRANK zset <key>; ZREVRANGE zset 0 9 WITHSCORES' },
  loader: ZADD,
};
const LEADERBOARD_SCRIPT: Work = {
  ...LEADERBOARD,
  name: 'leaderboard script',
  request: {
    command: 'EVALSHA <sha> 1 zset <score> <key>',
    lua: `
redis.call('ZINCRBY', KEYS[1], ARGV[1], ARGV[2])
local rank = redis.call('ZREVRANK', KEYS[1], ARGV[2])
return {rank, unpack(redis.call('ZREVRANGE', KEYS[1], 0, 9, 'WITHSCORES'))}`,
  },
};
const SCRIPT: Work = { name: 'script', request: { script: '0' } };
const JOB: Work = { name: 'BullMQ job' };

/** A read of one key, which `write` fills with `keys` elements. */
function readOf(name: string, command: string, write: string, keys: number): Work {
  const loader = { name, request: { command: write }, keys, valueBytes: 32 };
  return {
    name,
    request: { command },
    isRead: true,
    isLoaded: true,
    loader,
    warmUp: { shape: CLIENTS, operations: 5000 },
  };
}

const HGETALL = readOf('HGETALL, 50 fields', 'HGETALL fields', 'HSET fields <key> <value>', 50);
const HGETALL_LARGE = readOf('HGETALL, 200 fields', 'HGETALL wide', 'HSET wide <key> <value>', 200);
const LRANGE = readOf('LRANGE, 1,000', 'LRANGE elements 0 -1', 'RPUSH elements <value>', 1000);
const ZRANGE = readOf('ZRANGE, 100 with scores', 'ZRANGE ranks 0 99 WITHSCORES', 'ZADD ranks <score> <key>', 1000);
const SMEMBERS = readOf('SMEMBERS, 1,000', 'SMEMBERS members', 'SADD members <key>', 1000);
/** Enough elements for a dense sketch, in one call, because each call copies it. */
const VISITORS = Array.from({ length: 3000 }, (_, at) => at).join(' ');
const PFCOUNT = readOf('PFCOUNT, dense', 'PFCOUNT visitors', `PFADD visitors ${VISITORS}`, 1);
const SCAN: Work = {
  name: 'SCAN, 100 of 10,000 keys',
  request: { command: 'SCAN 0 MATCH key:0000000042* COUNT 10000' },
  isRead: true,
  warmUp: { shape: concurrency(4), operations: 2000 },
};

export const LOADS: readonly Load[] = [
  { id: 'set-1', work: WRITE, ...SERIAL },
  { id: 'set-50', work: WRITE, ...CLIENTS },
  { id: 'set-800', work: WRITE, ...PIPELINED },
  { id: 'set-half', work: WRITE, ...PIPELINED, shape: 'half of peak', isOpenLoop: true },
  { id: 'set-http', work: { ...WRITE, name: 'write, HTTP', isHttp: true }, ...HTTP },
  { id: 'set-expiry', work: EXPIRY, ...PIPELINED },
  { id: 'get-1', work: READ, ...SERIAL },
  { id: 'get-50', work: READ, ...CLIENTS },
  { id: 'get-800', work: READ, ...PIPELINED },
  { id: 'get-http', work: { ...READ, name: 'read, HTTP', isHttp: true }, ...HTTP },
  { id: 'get-lease', work: LEASE, ...SERIAL },
  { id: 'hgetall', work: HGETALL, ...CLIENTS },
  { id: 'hgetall-large', work: HGETALL_LARGE, ...CLIENTS },
  { id: 'lrange', work: LRANGE, ...CLIENTS },
  { id: 'zrange', work: ZRANGE, ...CLIENTS },
  { id: 'smembers', work: SMEMBERS, ...CLIENTS },
  { id: 'scan', work: SCAN, ...concurrency(4) },
  { id: 'pfcount', work: PFCOUNT, ...CLIENTS },
  { id: 'hset', work: HSET, ...PIPELINED },
  { id: 'hset-small', work: HSET_SMALL, ...PIPELINED },
  { id: 'lpush', work: LPUSH, ...PIPELINED },
  { id: 'incr', work: INCR, ...PIPELINED },
  { id: 'zadd', work: ZADD, ...PIPELINED },
  { id: 'leaderboard', work: LEADERBOARD, ...PIPELINED },
  { id: 'leaderboard-script', work: LEADERBOARD_SCRIPT, ...PIPELINED },
  { id: 'script', work: SCRIPT, ...PIPELINED },
  { id: 'script-40k', work: { name: 'script of 40 KB', request: { script: '40000' } }, ...PIPELINED },
  { id: 'jobs-1', work: JOB, ...concurrency(1) },
  { id: 'jobs-10', work: JOB, ...concurrency(10) },
  { id: 'jobs-100', work: JOB, ...concurrency(100) },
  { id: 'cold-set', work: WRITE, ...PIPELINED, phase: 'cold' },
  { id: 'cold-script', work: SCRIPT, ...PIPELINED, phase: 'cold' },
  { id: 'set-million', work: MILLION, ...PIPELINED, phase: 'sustained' },
  { id: 'large', work: { ...WRITE, name: 'write, 10 million keys', keys: 10_000_000 }, ...PIPELINED, phase: 'aged' },
];

const READS = 'hgetall hgetall-large lrange zrange smembers scan pfcount'.split(' ');

/** Names for several rows. `core` has the rows by which a change is judged, and `headline` those of the README. */
const SETS: Readonly<Record<string, readonly string[]>> = {
  core: 'set-50 set-800 get-50 get-800 get-lease hset lpush zadd script jobs-1 jobs-100 cold-script'.split(' '),
  collections: 'set-800 hset hset-small lpush incr zadd leaderboard leaderboard-script script jobs-100'.split(' '),
  headline: 'set-1 set-800 get-1 get-800 get-lease script jobs-100 set-million'.split(' '),
  reads: READS,
  page: LOADS.filter(
    ({ id, phase, work }) => work !== JOB && (phase === undefined || phase === 'cold') && !READS.includes(id),
  ).map(({ id }) => id),
  jobs: LOADS.filter(({ work }) => work === JOB).map(({ id }) => id),
};

/** The rows that a list of ids and names of sets selects, in the order of the table. */
export function chosenLoads(list: string): Load[] {
  const ids = list.split(',').flatMap((name) => SETS[name] ?? [name]);
  const known = LOADS.map(({ id }) => id);
  const unknown = ids.find((id) => !known.includes(id));
  if (unknown === undefined) return LOADS.filter(({ id }) => ids.includes(id));
  throw new Error(`--rows: ${unknown} is none of ${[...Object.keys(SETS), ...known].join(', ')}`);
}

/** The shape of a warm-up: the one that reaches the count soonest. */
export function warmUpShapeOf({ isHttp, request, warmUp }: Work): Shape {
  if (warmUp !== undefined) return warmUp.shape;
  if (request === undefined) return concurrency(100);
  return isHttp === true ? HTTP : PIPELINED;
}
