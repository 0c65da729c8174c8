import t from 'tap';
import { localText } from '../../../src/base/time-text.js';
import { instant } from '../../../src/cli/times.js';
import { exactly } from '../../fixtures/patterns.js';

const NOW_MS = Date.UTC(2027, 2, 2, 14);
process.env['TZ'] = 'Europe/Berlin';

t.test('--at takes the usual forms of a time', async (t) => {
  for (const [text, expected] of [
    ['2027-03-02T14:02:59Z', '14:02:59.000'],
    [' 2027-03-02 14:02:59,4 UTC', '14:02:59.400'],
    ['2027-03-02t14:02:59.417999z', '14:02:59.417'],
    ['2027-03-02T19:32+05:30', '14:02:00.000'],
    ['2027-03-02 09:02:59 -0500', '14:02:59.000'],
    ['2027-03-02 16:02:59+02', '14:02:59.000'],
    ['2027-03-02 15:02', '14:02:00.000'],
    ['2027-03-03', '23:00:00.000'],
    ['10 minutes ago', '13:50:00.000'],
    ['1h ago', '13:00:00.000'],
  ] as const)
    t.equal(new Date(instant(text, NOW_MS)).toISOString(), `2027-03-02T${expected}Z`, text);
  t.equal(localText(NOW_MS), '2027-03-02T15:00:00.000+01:00');
});

t.test('and refuses times that do not exist', async (t) => {
  const refused = [
    '',
    'yesterday',
    '14:02',
    '1 month ago',
    '2027-02-30',
    '2027-13-01',
    '2027-03-02T25:00Z',
    '2027-03-28 02:30',
  ];
  for (const text of refused)
    t.throws(() => instant(text, NOW_MS), { code: exactly('commander.invalidArgument') }, text);
});

t.test('and times that are ambiguous', async (t) => {
  t.throws(() => instant('2027-03-02 14:02.59Z', NOW_MS), { message: /^Write a time like/ });
  t.throws(() => instant('2027-10-31 02:30', NOW_MS), { message: /02:30:00.000\+02:00 or .*02:30:00.000\+01:00/ });
  const hours = ['01:59:59', '03:00', '02:30+01'].map((time) => new Date(instant(`2027-10-31 ${time}`, NOW_MS)));
  t.strictSame(
    hours.map((time) => time.getUTCHours()),
    [23, 2, 1],
  );
  process.env['TZ'] = 'Australia/Lord_Howe';
  t.throws(() => instant('2027-04-04 01:45', NOW_MS), { message: /twice/ }, 'a clock that goes back by half an hour');
});
