import t from 'tap';
import { elapsedMsOf, Suspensions } from '../../../src/base/suspensions.js';

const HOUR_MS = 3_600_000;

function machine() {
  const ahead = { uptimeMs: 0, wallMs: 0 };
  const clock = { monotonicMs: () => 0, wallMs: () => ahead.wallMs, asleepMs: () => ahead.uptimeMs };
  const jump = (uptimeHours: number, wallHours: number): void => {
    ahead.uptimeMs += uptimeHours * HOUR_MS;
    ahead.wallMs += wallHours * HOUR_MS;
  };
  return { clock, jump };
}

/** The jumps of the uptime and of the wall clock between two readings, and the hours that count. */
const CASES: Readonly<Record<string, readonly [jumps: string, hours: number]>> = {
  'a sleep': ['8 8', 8],
  'a jump of the uptime': ['720 0', 0],
  'a jump of the wall clock': ['0 8', 0],
  'one after the other': ['0 8, 8 0', 0],
  'a jump of the uptime during a sleep': ['720 8', 8],
  'a jump of the wall clock during a sleep': ['8 720', 8],
  'an uptime that goes back and returns': ['-720 0, 720 0', 0],
  'a sleep after the uptime went back': ['-720 0, 8 8', 8],
  'a sleep after the uptime jumped and returned': ['720 0, -720 0, 8 8', 8],
};

t.test('a sleep counts only as far as the uptime and the wall clock agree', async (t) => {
  for (const [name, [jumps, hours]] of Object.entries(CASES)) {
    const { clock, jump } = machine();
    const elapsedMs = elapsedMsOf(clock);
    for (const each of jumps.split(', ')) {
      jump(...(each.split(' ').map(Number) as [number, number]));
      elapsedMs();
    }
    t.equal(elapsedMs(), hours * HOUR_MS, name);
  }
});

t.test('an uptime that went back hides no later suspension from a lease', async (t) => {
  const { clock, jump } = machine();
  const suspensions = new Suspensions(clock);
  jump(-720, 0);
  t.strictSame([suspensions.take(), suspensions.take()], [true, false]);
  jump(1, 1);
  t.strictSame([suspensions.isPending, suspensions.take()], [true, true]);
});
