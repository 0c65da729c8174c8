/** The keyspace events of a full sync repeat none that the replica's subscribers have heard. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { revision, term, type GroupId } from '../../../../../src/base/brand.js';
import type { AppliedBatch } from '../../../../../src/kv/dotted/types.js';
import { eventStreamOf } from '../../../../../src/replica/committed-messages.js';
import { LocalChanges } from '../../../../../src/replica/groups/leaderless/changes.js';
import { LeaderlessEvents } from '../../../../../src/replica/groups/leaderless/events.js';
import { PubSub } from '../../../../../src/replica/streams/pubsub/pubsub.js';
import { joinAll, sentBy } from '../../../../fixtures/full-sync.js';
import { Group } from '../../../kv/merged/members.js';

const GROUP = 'app/0' as GroupId;

/** A sender, and a receiver at whose replica a client subscribes. */
class Stage {
  readonly group = new Group();
  readonly sender = this.group.members[0];
  readonly receiver = this.group.members[1];
  readonly heard: string[] = [];
  readonly #pubsub = new PubSub();
  readonly feed: LocalChanges;
  holds = true;

  constructor() {
    const { receiver } = this;
    const outlet = this.#pubsub.events;
    outlet.settings = { flags: 'K$gs', databaseOf: () => 0, holds: () => this.holds };
    this.#pubsub.subscribe('pattern', '__keyspace@0__:*', {
      onDelivery: ({ channel, payload }) => this.heard.push(`${Buffer.from(payload).toString()} ${channel.slice(15)}`),
    });
    const nowMs = (): number => this.group.nowMs;
    this.feed = new LocalChanges({
      identity: term(1),
      bytesMax: 0,
      beginsEmpty: true,
      events: new LeaderlessEvents({
        group: GROUP,
        outlet,
        origin: () => receiver.origin,
        isFirstMember: () => false,
        nowMs,
      }),
      merges: () => true,
      nowMs,
      reader: () => receiver.reader,
      observe: (observer) => receiver.kv.observe(observer),
    });
    this.feed.announce();
  }

  /** Joins on a branch, as a member does. `meanwhile` runs before the promotion, and writes nothing that the sender lacks. */
  sync(whole = false, meanwhile: () => void = () => undefined): void {
    const { receiver, sender } = this;
    const { kv } = receiver;
    receiver.flush();
    const sent = sentBy(sender.kv.openItems(whole ? new Map() : kv.vector), 1000);
    const branch = kv.branch(receiver.base, receiver.meta);
    joinAll(branch, sent.pieces, { ...sent, whole });
    meanwhile();
    receiver.kv = branch;
    receiver.flush();
    receiver.kv = kv;
    kv.promote(branch, receiver.meta, []);
  }

  /** Delivers the copy that the origin of a SET sends to a replica without the group. */
  hearFromOrigin(key: string, { counter, origin }: AppliedBatch): void {
    this.holds = false;
    this.#pubsub.receive(
      { kind: 'channel', channel: `__keyspace@0__:${key}`, payload: Buffer.from('set') },
      { group: eventStreamOf(GROUP, origin), term: 0, index: counter, ordinal: 0, timeMs: 0, ageMs: 0 },
    );
    this.holds = true;
  }
}

for (const kind of ['merged', 'plain'] as const) {
  const set = ({ group, sender }: Stage, key: string): AppliedBatch => {
    if (kind === 'merged') sender.run(`set ${key} 1`);
    else sender.writePlain({ op: 'put', key, value: Buffer.from('1') });
    return group.batches.at(-1) as AppliedBatch;
  };

  t.test(`${kind}: a write that also arrives in a batch during the join has one event`, async (t) => {
    const stage = new Stage();
    for (const key of ['once', 'twice', 'twice', 'synced']) set(stage, key);
    stage.sync(false, () => {
      stage.receiver.receive(({ seq }) => seq <= 2);
      stage.feed.announce();
    });
    t.strictSame(stage.heard, ['set once', 'set twice', 'set synced', 'set twice']);
    stage.feed.announce();
    const { feed } = stage;
    const revisions = Array.from({ length: feed.last }, (_, at) => feed.at(revision(at + 1)));
    t.equal(revisions.flat().filter(({ key }) => key === 'once').length, 1, 'and one change for watchers');
  });

  t.test(`${kind}: so has a write that the origin announces before or after the replica holds the group`, async (t) => {
    const stage = new Stage();
    const [early, late] = [set(stage, 'early'), set(stage, 'late')];
    stage.hearFromOrigin('early', early);
    stage.sync();
    stage.hearFromOrigin('late', late);
    stage.hearFromOrigin('next', set(stage, 'next'));
    t.strictSame(stage.heard, ['set early', 'set late', 'set next']);
  });
}

t.test('a whole sync reports the keys that the sender has dropped, but not those that it has never had', async (t) => {
  const stage = new Stage();
  const { group, receiver, sender } = stage;
  sender.run('set kept 1', 'set dropped 1', 'sadd shrunk a');
  receiver.receive();
  sender.run('del dropped shrunk');
  const { counter } = sender.kv;
  sender.run({ operations: [], upkeep: { settled: { counter, origins: [] }, expired: [] } });
  sender.kv.collect(counter, group.nowMs, Infinity);
  receiver.run('set own 1', 'sadd shrunk b', 'set deleted 1', 'del deleted');
  stage.heard.length = 0;
  stage.sync(true);
  t.strictSame(stage.heard, ['del dropped', 'sadd shrunk']);
  t.equal(receiver.read('smembers shrunk'), 'b');
});
