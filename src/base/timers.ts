/**
 * The real timers and clocks. An embedded cluster and its client share their globals with the tests of a program, whose
 * fake timers would stop them. All code that can be embedded takes its time from here (lint rule kvorum/embeddable).
 *
 * Jest fakes the globals of its sandbox. Vitest and node:test fake those of the thread, and the exports of node:timers.
 * Any of them may have done so before this module is loaded.
 */
import { Socket } from 'node:net';
import { performance as nodePerformance } from 'node:perf_hooks';
import * as timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import { runInNewContext, runInThisContext } from 'node:vm';
import { onAbort } from './on-abort.js';

type Start = (task: () => void, delayMs: number) => NodeJS.Timeout;
type Clear = (timer: NodeJS.Timeout | undefined) => void;
type TimeoutClass = new (...parameters: [() => void, number, undefined, boolean, boolean]) => NodeJS.Timeout;

/** The globals outside any sandbox. */
const outer = runInThisContext('globalThis') as typeof globalThis;

/** Whether a function starts timers of Node.js, which have this member. */
function isReal<Timer extends object>(
  start: (task: () => void) => Timer,
  clear: (timer: Timer) => void,
  member: string,
): boolean {
  const timer = start(() => undefined);
  clear(timer);
  return member in Object(timer);
}

/** The class of real timers, which Node.js does not export. A socket creates its timer without the faked functions. */
function timeoutClass(): TimeoutClass | undefined {
  const socket = new Socket().setTimeout(1);
  const members = Object.getOwnPropertySymbols(socket).map((name): unknown => Reflect.get(socket, name));
  const timer = members.find((member) => '_idleTimeout' in Object(member)) as NodeJS.Timeout | undefined;
  socket.destroy();
  return timer?.close().constructor as TimeoutClass | undefined;
}

function realTimers(start: Start, clear: Clear, repeats: boolean): readonly [Start, Clear] {
  const Timeout = isReal<NodeJS.Timeout>((task) => start(task, 1), clear, '_idleTimeout') ? undefined : timeoutClass();
  if (Timeout === undefined) return [start, clear];
  return [(task, delayMs) => new Timeout(task, delayMs, undefined, repeats, true).refresh(), (timer) => timer?.close()];
}

export const [setTimeout, clearTimeout] = realTimers(timers.setTimeout, timers.clearTimeout, false);
export const [setInterval, clearInterval] = realTimers(timers.setInterval, timers.clearInterval, true);

export const setImmediate: (task: () => void) => void = isReal<NodeJS.Immediate>(
  timers.setImmediate,
  timers.clearImmediate,
  '_onImmediate',
)
  ? timers.setImmediate
  : (task) => void scheduler.yield().then(task);

export const nextTick: (task: () => void) => void = outer.process.nextTick.bind(outer.process);
export const { queueMicrotask } = outer;
export const { hrtime } = outer.process;

/** Fakes hide the method `now` behind a property of the instance. Our own tests replace this object's. */
export const performance = {
  now: (Object.getPrototypeOf(nodePerformance) as typeof nodePerformance).now.bind(nodePerformance),
  timeOrigin: nodePerformance.timeOrigin,
};

const isDateReal = /^function Date\(\) \{\s*\[native code]/.test(Function.prototype.toString.call(Date));
/** The wall clock. It follows a replaced `Date.now`, by which the lab skews the clock of a process, but no fake class. */
export const realDate: Pick<DateConstructor, 'now'> = isDateReal ? Date : (runInNewContext('Date') as DateConstructor);

/** Returns a reader of the machine's wall clock, which no test can replace: that of a new context. */
export function pristineNow(): () => number {
  return (runInNewContext('Date') as DateConstructor).now;
}

/** Resolves after a delay, or rejects with the signal's reason. */
export function sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const timer = setTimeout(() => {
      stopListening?.();
      resolve();
    }, delayMs);
    const stopListening: (() => void) | undefined =
      signal &&
      onAbort(signal, () => {
        stopListening?.();
        clearTimeout(timer);
        reject(signal.reason as Error);
      });
  });
}

/** Resolves after the I/O that is ready now has been delivered. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** The calls of `withRealTicks` in progress, and the function that puts the fakes back after the last. */
let borrowers = 0;
let restoreFakes: readonly (() => void)[] = [];

/**
 * Runs code of a package that depends on the global `process.nextTick` and `queueMicrotask`, which Jest fakes. `work` must
 * wait for no I/O or timer, so that the fakes are back before the event loop goes on.
 */
export async function withRealTicks<Result>(work: () => PromiseLike<Result>): Promise<Result> {
  if (borrowers++ === 0)
    restoreFakes = [lend(process, 'nextTick', nextTick), lend(globalThis, 'queueMicrotask', queueMicrotask)];
  try {
    return await work();
  } finally {
    if (--borrowers === 0) for (const restore of restoreFakes) restore();
  }
}

function lend(owner: object, name: string, real: (task: () => void) => void): () => void {
  const fake: unknown = Reflect.get(owner, name);
  if (!('clock' in Object(fake) || '_isMockFunction' in Object(fake))) return () => undefined;
  const lent = real.bind(undefined);
  Reflect.set(owner, name, lent);
  // The test may have switched its timers meanwhile.
  return () => void (Reflect.get(owner, name) === lent && Reflect.set(owner, name, fake));
}
