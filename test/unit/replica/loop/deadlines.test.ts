import t from 'tap';
import { groupId } from '../../../../src/base/brand.js';
import { controlOf, found, put } from '../control/members/support.js';

/** The timing of the virtual cluster. */
const TICK_MS = 50;
const HEARTBEAT_MS = 200;

for (const engine of ['raft', 'semisync']) {
  t.test(
    `${engine}: at a trickle, a replica wakes once per heartbeat, and messages find its clock current`,
    async (t) => {
      const cluster = await found(t, { data: { engine } });
      const trickle = async (seconds: number): Promise<void> => {
        for (let second = 0; second < seconds; second++) {
          await put(cluster, 'n1', 'data', 'k');
          await cluster.sleep(1010);
        }
      };
      await trickle(5);
      const startMs = cluster.nowMs;
      const replicas = ['n1', 'n2', 'n3'].map((id) => {
        const { replica } = controlOf(cluster, id);
        const member = replica.member(groupId('data', 0));
        const seen = { id, firings: 0, ticks: 0, lagsMs: [] as number[] };
        const advance = member.advance.bind(member);
        const onMessage = member.onMessage.bind(member);
        const tick = member.tick.bind(member);
        replica.onTimer = () => seen.firings++;
        member.advance = (ticks) => {
          seen.ticks += ticks;
          advance(ticks);
        };
        member.tick = (ticks, nowMs) => {
          seen.ticks += ticks;
          tick(ticks, nowMs);
        };
        member.onMessage = (message) => {
          seen.lagsMs.push(cluster.nowMs - seen.ticks * TICK_MS);
          onMessage(message);
        };
        return seen;
      });
      await trickle(20);
      const heartbeats = (cluster.nowMs - startMs) / HEARTBEAT_MS;
      for (const { firings, id, lagsMs } of replicas) {
        t.ok(firings < 1.5 * heartbeats, `${id}: ${firings} firings in ${heartbeats} heartbeat intervals`);
        t.ok(lagsMs.length >= heartbeats - 1, 'no heartbeat is late');
        t.ok(Math.max(...lagsMs) - Math.min(...lagsMs) < 2 * TICK_MS, 'rule L10: at most the due tick is missing');
      }
    },
  );
}
