import t from 'tap';
import { visibleJson } from '../../../src/cli/output/visible.js';

t.test('JSON output escapes the characters that a terminal would act on, and parses to the same value', async (t) => {
  const value = { 'k\u202e': ['\u009b31m', '\u001b[0m\n', '\u007f\u2066é'] };
  const text = visibleJson(value, 2);
  t.equal(text, '{\n  "k\\u202e": [\n    "\\u009b31m",\n    "\\u001b[0m\\n",\n    "\\u007f\\u2066é"\n  ]\n}');
  t.strictSame(JSON.parse(text), value);
});
