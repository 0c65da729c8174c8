/** The helpers of the type tests that record-members.ts writes. */

/** Compiles only if `Now` has every member of `Released`, in a shape that the programs of that release can use. */
export type Keeps<Now extends Released, Released> = Now;

/** The objects that a member exposes: its value, its result, or the elements of either. */
export type Exposed<T> = T extends boolean | number | string | null | undefined
  ? never
  : T extends (...args: never) => infer Result
    ? Exposed<Awaited<Result>>
    : T extends ReadonlyMap<unknown, infer Value>
      ? Exposed<Value>
      : T extends Iterable<infer Element>
        ? Exposed<Element>
        : T;
