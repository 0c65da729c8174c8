import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { Journal, JOURNAL_EVENTS, mergeEvents } from '../../../src/observe/journal.js';

function open(replica: string) {
  const clock = { nowMs: 0, wallMs: (): number => clock.nowMs };
  const journal = new Journal(replica, clock);
  const messages = (): readonly string[] => journal.events.map(({ message }) => message);
  return { clock, journal, messages, logger: journal.tee(silentLogger) };
}

t.test('only transitions of a link are events', async (t) => {
  const { clock, logger, messages } = open('n1');
  for (const event of [
    'peer_connection_closed',
    'peer_connected',
    'peer_connection_closed',
    'peer_connection_closed',
    'peer_connected',
  ]) {
    clock.nowMs += 10_000;
    logger.info(event, { peer: 'n2' });
  }
  t.strictSame(messages(), ['regained the link to n2', 'lost the link to n2', 'started']);
});

t.test('audit lines and other events stay out, and reach the log', async (t) => {
  const logged: string[] = [];
  const { journal, messages } = open('n1');
  const { tag } = journal;
  const logger = journal.tee({ ...silentLogger, warn: (event) => void logged.push(event) });
  logger.warn('audit', { user: 'ann' });
  logger.info('role_changed', { group: 'default/0', role: 'follower', term: 2 });
  t.strictSame([messages(), logged, journal.tag], [['started'], ['audit'], tag]);
});

t.test('no event shows a missing field or an internal name', async (t) => {
  for (const fields of [{ role: 'leader' }, { role: 'leader', group: 'default.2~0x2.5/1' }, { group: '~system/0' }]) {
    const texts = JOURNAL_EVENTS.flatMap((event) => {
      const { journal, logger } = open('n1');
      logger.warn(event, fields);
      const shown = journal.events.filter(({ message }) => message !== 'started');
      return shown.map(({ detail, message }) => `${message}: ${detail ?? ''}`);
    });
    t.ok(texts.length >= JOURNAL_EVENTS.length - 1, 'the system group has one event less');
    t.strictSame(
      texts.filter((each) => /undefine|null|NaN|~/.test(each)),
      [],
    );
  }
});

t.test('a burst is one event, and the journal is bounded', async (t) => {
  const { clock, journal, logger } = open('n1');
  for (let at = 0; at < 500; at++) logger.info('role_changed', { group: `orders/${at}`, role: 'leader', term: 2 });
  t.hasStrict(journal.events, [{ message: 'became leader of orders', count: 500 }, { message: 'started' }]);
  for (let at = 0; at < 500; at++) {
    clock.nowMs += 10_000;
    logger.warn('slow_disk', { detail: 'slow' });
  }
  t.equal(journal.events.length, 50);
});

t.test('the journals of replicas merge, but not the elections of different leaders', async (t) => {
  const events = ['n1', 'n2'].flatMap((id, at) => {
    const { clock, journal, logger } = open(id);
    clock.nowMs = 1 + at;
    logger.info('role_changed', { group: 'default/0', role: 'leader', term: at });
    return journal.events;
  });
  t.strictSame(
    mergeEvents(events).map(({ message, replicas }) => `${replicas.join()} ${message}`),
    ['n2 became leader of default', 'n1 became leader of default', 'n1,n2 started'],
  );
});
