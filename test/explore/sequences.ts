/** The enumeration of sequences. A sequence is written as its shape and its events: `mixed stop:n3 wipe:n1`. */
import { EVENTS, type Sketch } from './events.js';
import { FOUNDERS, SHAPES, type Shape } from './topologies.js';

/** The stages that follow the first one in each change. */
const LATER_STAGES: Readonly<Record<string, number>> = {
  'begin-add': 5,
  'begin-remove:n1': 5,
  'begin-remove:n3': 5,
  'begin-replace:n3': 11,
};
/** The events that strike in the middle of each change: at the leader, or at the replica that comes or goes. */
const STRIKES: Readonly<Record<string, readonly string[]>> = {
  'begin-add': ['stop:n1', 'wipe:n1', 'stop:n4', 'wipe:n4', 'recover:n1'],
  'begin-remove:n1': ['stop:n1', 'wipe:n1', 'wipe:n3', 'recover:n1'],
  'begin-remove:n3': ['stop:n3', 'wipe:n1'],
  'begin-replace:n3': ['wipe:n1', 'wipe:n4'],
};
/** The events that a shape is explored with, if not all. The other events do nothing there that `mixed` does not show. */
const RELEVANT: Readonly<Partial<Record<Shape, RegExp>>> = {
  placed: /^(stop|start|wipe:n|add$|remove|replace|recover|move:n1|rewind:majority)/,
};

/** Events that change different things, and take no replica out of service. Two of different ranks commute. */
const RANKS: readonly RegExp[] = [
  /^declare/,
  /^(unlist|relist)/,
  /-entry|^misaddress/,
  /^(clone|twin)/,
  /^foreign-(empty|running)/,
];

/** Whether two neighbouring events commute, and are enumerated in the other order. */
function isSwapped(first: string, second: string): boolean {
  const [one = -1, other = -1] = [first, second].map((name) => RANKS.findIndex((pattern) => pattern.test(name)));
  return other >= 0 && other < one;
}

/** The events that may accompany a change with a strike: those that alter the members, or which of them run. */
const BESIDE_STRIKE = /^(begin-|advance|stop|start|wipe:n|add$|add-learner|remove|replace|recover)/;
const STRANGER = /^(clone|twin|rewind|foreign|add-used|rehost)/;

/** Bounds the sequences longer than pairs, so that all triples take less than two hours of CPU. */
function isAffordable({ past }: Sketch, length: number): boolean {
  if (length <= 2) return true;
  if (past.some((name) => name.startsWith('begin-'))) return past.every((name) => BESIDE_STRIKE.test(name));
  return past.filter((name) => STRANGER.test(name)).length <= 1;
}

function sketchAfter(sketch: Sketch, name: string): Sketch | null {
  const after = EVENTS[name]?.after(sketch) ?? null;
  return after && { ...after, past: [...sketch.past, name] };
}

function firstSketch(shape: Shape): Sketch {
  return { shape, members: FOUNDERS, down: null, past: [] };
}

/** A change that is begun and advanced to some stage counts as one event, so that short sequences reach every stage. */
function* extensions(sketch: Sketch, left: number): Generator<Sketch> {
  if (left === 0) {
    yield sketch;
    return;
  }
  const change = sketch.past.findLast((name) => name !== 'advance') ?? '';
  for (const name of STRIKES[change] ?? Object.keys(EVENTS)) {
    if (name === 'advance' || RELEVANT[sketch.shape]?.test(name) === false) continue;
    if (isSwapped(change, name)) continue;
    const stages = LATER_STAGES[name];
    if (stages !== undefined && left === 1) continue;
    let next = sketchAfter(sketch, name);
    for (let stage = 0; next !== null && stage <= (stages ?? 0); stage++, next = sketchAfter(next, 'advance'))
      yield* extensions(next, left - 1);
  }
}

/** All sequences of `length` events, in a fixed order. */
export function sequencesOf(length: number): readonly string[] {
  return (Object.keys(SHAPES) as Shape[]).flatMap((shape) =>
    [...extensions(firstSketch(shape), length)]
      .filter((sketch) => isAffordable(sketch, length))
      .map(({ past }) => [shape, ...past].join(' ')),
  );
}

/** Parses a sequence, whose shape is `mixed` unless it names one. Throws if an event is unknown or makes no sense. */
export function parseSequence(text: string): Sketch {
  const words = text.trim().split(/\s+/);
  let sketch = firstSketch((words[0] ?? '') in SHAPES ? (words.shift() as Shape) : 'mixed');
  for (const name of words) {
    const next = sketchAfter(sketch, name);
    if (!(name in EVENTS)) throw new Error(`There is no event ${name}. The events: ${Object.keys(EVENTS).join(' ')}`);
    if (next === null) throw new Error(`${name} makes no sense after: ${[sketch.shape, ...sketch.past].join(' ')}`);
    sketch = next;
  }
  return sketch;
}
