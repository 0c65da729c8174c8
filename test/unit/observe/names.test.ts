import t from 'tap';
import { METRICS, type MetricSpec } from '../../../src/observe/catalogue.js';

/** Older than the rule; docs/metrics.md explains why they stay. */
const KEPT = ['kvorum_lamport_counter', 'kvorum_stable_counter'];

t.test('metrics are named as `promtool check metrics` asks for', (t) => {
  for (const [name, { help, type }] of Object.entries<MetricSpec>(METRICS)) {
    t.matchStrict(name, /^[a-z][a-z0-9]*(_[a-z0-9]+)*$/);
    t.not(help, '', `${name} has a help text`);
    t.equal(name.endsWith('_total'), type === 'counter', `${name}: _total belongs to counters`);
    if (type !== 'histogram') t.notMatch(name, /_(count|sum|bucket)$/);
    const words = name.split('_');
    t.equal(
      words.some((word) => ['counter', 'gauge', 'histogram', 'summary'].includes(word)),
      KEPT.includes(name),
      name,
    );
    t.notOk(
      words.some((word) => ['ms', 'milliseconds', 'us', 'minutes', 'kb', 'mb', 'mib'].includes(word)),
      `${name}: base units`,
    );
  }
  for (const name of KEPT) t.ok(name in METRICS, `${name} is still there`);
  t.end();
});
