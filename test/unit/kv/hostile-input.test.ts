import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { readScript } from '../../../src/commands/execute.js';
import { CALLS, type Reply } from '../../../src/commands/index.js';
import { readCall } from '../../../src/commands/read.js';
import { decodeReplies, encodeReplies } from '../../../src/commands/reply-codec.js';
import { KvStateMachine, type CallRequest } from '../../../src/state-machine/index.js';
import { call, hostileCall, hostileScript, libraryFunctions, script, transaction } from './hostile-input.js';
import { MapBase, run } from './support.js';
import { effort, FIRST_SEED as SEED } from '../../fixtures/effort.js';

const ROUNDS = effort(1, 2);
const LIMITS = { keyBytes: 1024, valueBytes: 1024 * 1024 };

t.setTimeout(ROUNDS * 120_000);

/** Two replicas with different histories: one keeps everything in memory, the other restarts from a checkpoint now and then. */
class Pair {
  readonly problems: string[] = [];
  readonly first = KvStateMachine.open(new MapBase(), null);
  readonly #base = new MapBase();
  second = KvStateMachine.open(this.#base, null);

  fill(): void {
    this.apply(call('mset', 'a', 'text', 'number', '41', 'big', 'x\0"'.repeat(7000)), call('set', 'b', '', 'px', '99'));
    const frozen = this.second.freeze();
    this.#base.flush(frozen);
    this.second = KvStateMachine.open(this.#base, frozen.meta);
  }

  apply(...list: readonly CallRequest[]): readonly Reply[] {
    const { replies = [] } = run(this.first, transaction(...list));
    const again = run(this.second, transaction(...list)).replies ?? [];
    const encoded = encodeReplies(replies);
    if (Buffer.compare(encoded, encodeReplies(again)) !== 0) this.#report('the replies differ', list);
    decodeReplies(encoded);
    this.check(replies, list);
    return replies;
  }

  /** A contained exception ends no replica, but is a bug all the same. */
  check(replies: readonly Reply[], list: readonly CallRequest[]): void {
    const bug = /A bug in Kvorum.{0,200}/s.exec(Buffer.from(encodeReplies(replies)).toString('latin1'));
    if (bug !== null) this.#report(bug[0], list);
  }

  #report(what: string, list: readonly CallRequest[]): void {
    const shown = list.map(({ args, name }) => [
      name,
      ...args.map((each) => Buffer.from(each).toString('latin1').slice(-300)),
    ]);
    this.problems.push(`${what}: ${JSON.stringify(shown)}`);
  }
}

t.test('every command takes any arguments: alone, as a read and from a script', async (t) => {
  const prng = createPrng(SEED);
  const pair = new Pair();
  for (const spec of CALLS.values()) {
    for (let round = 0; round < 60 * ROUNDS; round++) {
      if (round % 20 === 0) pair.fill();
      const request = hostileCall(prng, spec.name, spec.arity);
      const { revision } = pair.first.reader;
      const [reply] = pair.apply(
        round % 4 === 0 ? script('return redis.pcall(unpack(ARGV))', spec.name, ...request.args) : request,
      );
      const isError = typeof reply === 'object' && reply !== null && 'error' in reply;
      if (isError && pair.first.reader.revision !== revision)
        pair.problems.push(`${spec.name} wrote before ${reply.error}`);
      if (!spec.writes) pair.check([readCall(pair.second.reader, spec, request.args)], [request]);
    }
    if (pair.first.digest() !== pair.second.digest()) pair.problems.push(`the states differ after ${spec.name}`);
    pair.apply(call('flushdb'));
  }
  t.strictSame(pair.problems, []);
});

t.test('every library function of scripts takes any arguments', async (t) => {
  const prng = createPrng(SEED);
  const pair = new Pair();
  pair.fill();
  const names = libraryFunctions().filter((name) => pair.apply(script(`return ${name} ~= nil`))[0] === 1);
  const samples =
    'redis.sha1hex cjson.encode cmsgpack.pack struct.unpack bit.bor string.rep table.sort math.random unpack';
  t.strictSame(
    samples.split(' ').filter((name) => !names.includes(name)),
    [],
  );
  for (const name of names) {
    for (let round = 0; round < 15 * ROUNDS; round++) {
      const source = hostileScript(prng, name);
      pair.apply(script(source));
      if (round % 5 !== 0) continue;
      const reading = call('eval_ro', source.replace('"incr"', '"get"'), '0');
      pair.check([readScript(pair.second.reader, reading, LIMITS)], [reading]);
    }
  }
  t.strictSame(pair.problems, []);
  t.equal(pair.first.digest(), pair.second.digest());
});
