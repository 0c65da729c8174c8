/** V8 ends the slack tracking of a class when it allocates the instance after this one. */
const LAST_TRACKED = 6;

const classes = new Map<unknown, { count: number; pinned: object | null }>();

/**
 * Keeps the sixth instance of a class alive until the seventh exists. V8 sizes all later instances by the hidden classes
 * that are alive at that moment. If a full collection has freed them, instances get no in-object fields, and those with
 * more than 12 fields, private ones among them, become dictionaries: scripts then take twice the CPU time until a restart.
 *
 * Call this in the constructor of such a class if its instances are short-lived and on a hot path. The pinned instance
 * retains all that it refers to.
 */
export function pinHiddenClass(instance: object): void {
  const known = classes.get(instance.constructor);
  if (known === undefined) classes.set(instance.constructor, { count: 1, pinned: null });
  else if (known.count <= LAST_TRACKED) known.pinned = ++known.count === LAST_TRACKED ? instance : null;
}
