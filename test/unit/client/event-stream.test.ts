import t from 'tap';
import { EventParser, type StreamEvent } from '../../../src/client/event-stream.js';
import * as fc from '../../fixtures/fast-check.js';

function parse(pieces: readonly string[]): StreamEvent[] {
  const parser = new EventParser();
  return pieces.flatMap((piece) => parser.push(piece));
}

t.test('what the fields of an event mean', (t) => {
  const text =
    ': a comment\nretry: 10\nevent:end\nid: 7\ndata: a\ndata:  b\ndata\n\ndata: c\nignored: x\n\nid: 9\n\ndata: cut';
  t.strictSame(parse([text]), [
    { name: 'end', id: '7', data: 'a\n b\n' },
    { name: 'message', id: null, data: 'c' },
  ]);
  t.end();
});

t.test('the same events, however the text is cut', (t) => {
  const aLine = fc.string({ maxLength: 12 }).map((line) => line.replaceAll(/[\r\n]/g, '.'));
  const anEvent = fc.record(
    {
      name: fc.constantFrom('message', 'progress', 'end'),
      id: fc.option(aLine),
      data: fc.array(aLine, { minLength: 1, maxLength: 3 }).map((lines) => lines.join('\n')),
    },
    { noNullPrototype: true },
  );
  const aCase = fc.record({
    events: fc.array(anEvent, { maxLength: 6 }),
    eol: fc.constantFrom('\n', '\r\n'),
    cuts: fc.array(fc.nat(300), { maxLength: 10 }),
  });
  fc.assert(
    fc.property(aCase, ({ cuts, eol, events }) => {
      const text = events
        .flatMap(({ data, id, name }) => [
          ...(name === 'message' ? [] : [`event: ${name}`]),
          ...(id === null ? [] : [`id: ${id}`]),
          ...data.split('\n').map((line) => `data: ${line}`),
          '',
        ])
        .map((line) => line + eol)
        .join('');
      const at = [0, ...cuts.toSorted((one, other) => one - other), text.length];
      t.strictSame(parse(at.map((cut, index) => text.slice(cut, at[index + 1] ?? text.length))), events);
    }),
    { seed: 15, numRuns: 300 },
  );
  t.end();
});
