// The commands that an ACL rule may name, by their categories. A command without `fast` is also in `slow`.
// test/conformance/acl-rules.test.ts holds both tables equal to the commands of Kvorum, Redis 8 and Valkey 9.

const OFFERED = {
  '': `acl acl|cat acl|genpass acl|help acl|whoami client cluster cluster|help cluster|info cluster|keyslot cluster|myid cluster|nodes
    cluster|shards cluster|slots config config|help function hotkeys hotkeys|help latency latency|help memory memory|doctor memory|help
    memory|stats object pubsub pubsub|help script slowlog slowlog|help xgroup xinfo`,
  'admin connection dangerous': `client|kill client|list client|no-evict client|pause client|unblock client|unpause`,
  'admin dangerous': `acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users config|get
    config|resetstat config|rewrite config|set debug hotkeys|get hotkeys|reset hotkeys|start hotkeys|stop latency|doctor latency|graph
    latency|histogram latency|history latency|latest latency|reset monitor slowlog|get slowlog|len slowlog|reset`,
  'admin dangerous fast': `role`,
  'admin dangerous hyperloglog': `pfselftest`,
  'admin dangerous hyperloglog write': `pfdebug`,
  'bitmap fast read': `bitfield_ro getbit`,
  'bitmap read': `bitcount bitpos`,
  'bitmap write': `bitfield bitop setbit`,
  'blocking connection': `wait waitaof`,
  'blocking fast sortedset write': `bzpopmax bzpopmin`,
  'blocking list write': `blmove blmpop blpop brpop brpoplpush`,
  'blocking read stream': `xread`,
  'blocking sortedset write': `bzmpop`,
  'blocking stream write': `xreadgroup`,
  connection: `client|caching client|getname client|getredir client|help client|id client|info client|no-touch client|reply client|setinfo
    client|setname client|tracking client|trackinginfo command command|count command|docs command|getkeys command|getkeysandflags
    command|help command|info command|list`,
  'connection fast': `asking auth echo hello ping quit readonly readwrite reset select`,
  dangerous: `info`,
  'dangerous keyspace read': `keys`,
  'dangerous keyspace write': `flushall flushdb restore`,
  'dangerous list read set sortedset': `sort_ro`,
  'dangerous list set sortedset write': `sort`,
  fast: `time`,
  'fast hash read': `hexists hexpiretime hget hlen hmget hpexpiretime hpttl hstrlen httl`,
  'fast hash write': `hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx`,
  'fast hyperloglog write': `pfadd`,
  'fast keyspace read': `dbsize exists expiretime pexpiretime pttl touch ttl type`,
  'fast keyspace write': `expire expireat move persist pexpire pexpireat renamenx unlink`,
  'fast list read': `llen`,
  'fast list write': `lpop lpush lpushx rpop rpush rpushx`,
  'fast pubsub': `publish spublish`,
  'fast read': `lolwut`,
  'fast read set': `scard sismember smismember`,
  'fast read sortedset': `zcard zcount zlexcount zmscore zrank zrevrank zscore`,
  'fast read stream': `xlen`,
  'fast read string': `get mget strlen`,
  'fast set write': `sadd smove spop srem`,
  'fast sortedset write': `zadd zincrby zpopmax zpopmin zrem`,
  'fast stream write': `xack xackdel xadd xautoclaim xclaim xdel xdelex xsetid`,
  'fast string write': `append decr decrby delex delifeq getdel getex getset incr incrby incrbyfloat setnx`,
  'fast transaction': `discard multi unwatch watch`,
  'geo read': `geodist geohash geopos georadius_ro georadiusbymember_ro geosearch`,
  'geo write': `geoadd georadius georadiusbymember geosearchstore`,
  'hash read': `hgetall hkeys hrandfield hscan hvals`,
  'hyperloglog read': `pfcount`,
  'hyperloglog write': `pfmerge`,
  keyspace: `object|help`,
  'keyspace read': `dump object|encoding object|freq object|idletime object|refcount randomkey scan`,
  'keyspace write': `copy del rename`,
  'list read': `lindex lpos lrange`,
  'list write': `linsert lmove lmpop lrem lset ltrim rpoplpush`,
  pubsub: `psubscribe pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe ssubscribe
    subscribe sunsubscribe unsubscribe`,
  read: `memory|usage`,
  'read set': `sdiff sinter sintercard smembers srandmember sscan sunion`,
  'read sortedset': `zdiff zinter zintercard zrandmember zrange zrangebylex zrangebyscore zrevrange zrevrangebylex zrevrangebyscore zscan
    zunion`,
  'read stream': `xinfo|consumers xinfo|groups xinfo|stream xpending xrange xrevrange`,
  'read string': `getrange lcs substr`,
  scripting: `eval eval_ro evalsha evalsha_ro fcall fcall_ro function|dump function|help function|kill function|list function|stats
    script|exists script|flush script|help script|kill script|load`,
  'scripting write': `function|delete function|flush function|load function|restore`,
  'set write': `sdiffstore sinterstore sunionstore`,
  'sortedset write': `zdiffstore zinterstore zmpop zrangestore zremrangebylex zremrangebyrank zremrangebyscore zunionstore`,
  stream: `xgroup|help xinfo|help`,
  'stream write': `xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xtrim`,
  'string write': `mset msetex msetnx psetex set setex setrange`,
  transaction: `exec`,
};

const NOT_OFFERED = {
  '': `cluster|countkeysinslot cluster|getkeysinslot cluster|links cluster|myshardid cluster|slot-stats commandlog commandlog|help
    memory|malloc-stats memory|purge module module|help vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem
    vsetattr vsim`,
  'admin dangerous': `bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations
    cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget
    cluster|getslotmigrations cluster|meet cluster|migrateslots cluster|migration cluster|replicas cluster|replicate cluster|reset
    cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slaves cluster|syncslots commandlog|get commandlog|len
    commandlog|reset failover module|list module|load module|loadex module|unload psync replconf replicaof save shutdown slaveof sync`,
  'admin dangerous fast': `lastsave`,
  'admin dangerous keyspace write': `cluster|flushslot`,
  'array fast read': `arcount arget arlen armget arnext`,
  'array fast write': `ardel arinsert armset arseek arset`,
  'array read': `argetrange argrep arinfo arlastitems arop arscan`,
  'array write': `ardelrange arring`,
  connection: `client|capa client|import-source`,
  'dangerous fast keyspace write': `swapdb`,
  'dangerous keyspace write': `migrate restore-asking trimslots`,
  'fast read string': `digest`,
  'fast stream write': `xcfgset xidmprecord xnack`,
  'fast string write': `increx`,
  'keyspace read': `clusterscan`,
  scripting: `script|debug script|show`,
};

function entriesOf(table: Readonly<Record<string, string>>): readonly (readonly [string, readonly string[]])[] {
  return Object.entries(table).flatMap(([text, names]) => {
    const listed = text === '' ? [] : text.split(' ');
    const categories = listed.includes('fast') ? listed : [...listed, 'slow'];
    return names.split(/\s+/).map((name) => [name, categories] as const);
  });
}

/** The categories of each command and subcommand. A subcommand is named like `client|id`. */
export const CATALOG: ReadonlyMap<string, readonly string[]> = new Map([OFFERED, NOT_OFFERED].flatMap(entriesOf));

/** The commands that have subcommands. */
export const CONTAINERS: ReadonlySet<string> = new Set(
  [...CATALOG.keys()].flatMap((name) => (name.includes('|') ? name.split('|', 1) : [])),
);

/** As in Redis, no rule affects the commands that need no login. */
export const ALWAYS_ALLOWED: ReadonlySet<string> = new Set(['auth', 'hello', 'quit', 'reset']);

/** The commands and subcommands that Kvorum runs and that a rule can deny. COMMAND is the one container that also runs alone. */
export const OFFERED_COMMANDS: readonly string[] = entriesOf(OFFERED)
  .map(([name]) => name)
  .filter((name) => !ALWAYS_ALLOWED.has(name) && (!CONTAINERS.has(name) || name === 'command'));

/** The categories and commands of the modules that come with Redis 8 and Valkey 9, and the category of Redis' arrays. */
const OF_MODULES =
  /^(@(array|bloom|cms|cuckoo|json|search|tdigest|timeseries|topk|vectorset)|(bf|cf|cms|_?ft|json|search|tdigest|timeseries|topk|ts)\.[a-z_.|]{1,40})$/;
const CATEGORIES: ReadonlySet<string> = new Set([...CATALOG.values(), ['all']].flat());

/** True if a rule may have this name after its sign: a command, a subcommand, or `@` and a category. */
export function isKnownName(name: string): boolean {
  return CATALOG.has(name) || (name.startsWith('@') && CATEGORIES.has(name.slice(1))) || OF_MODULES.test(name);
}

export function isInCategory(command: string, category: string): boolean {
  return CATALOG.get(command)?.includes(category) === true;
}
