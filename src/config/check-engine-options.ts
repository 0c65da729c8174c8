import { report, type CheckContext } from './check-context.js';
import type { ResolvedValue } from './layers.js';
import { ORDERED_READS, READ_LEVELS, SEMISYNC_READS, type EngineName } from './topology.js';
import { show } from './validate.js';

/** For each engine's read levels, the nearest level of the other engines. */
type Nearest = Readonly<Record<'confirmed' | 'here', string>>;

const NEAREST: Readonly<Record<EngineName, Nearest>> = {
  raft: { confirmed: 'linearizable', here: 'stale' },
  semisync: { confirmed: 'strong', here: 'follower' },
  causal: { confirmed: 'quorum', here: 'one' },
  lww: { confirmed: 'quorum', here: 'one' },
};
/** Levels that read what the asked replica has. */
const HERE: ReadonlySet<unknown> = new Set(['stale', 'follower', 'session', 'one']);
const OFFERED: Readonly<Record<EngineName, readonly string[]>> = {
  raft: ORDERED_READS,
  semisync: SEMISYNC_READS,
  causal: READ_LEVELS,
  lww: READ_LEVELS,
};

/** The explicitly set value of a keyspace option, or null if the default applies. */
export function givenOf(context: CheckContext, name: string, option: string): ResolvedValue | null {
  const given = context.values.get(`keyspaces.${name}.${option}`);
  return given === undefined || given.value === null ? null : given;
}

export function wrongReads({ path, value }: ResolvedValue, engine: EngineName): string {
  const words = NEAREST[engine];
  const nearest = HERE.has(value) ? words.here : words.confirmed;
  return `${path} is ${show(value)}: with the engine ${engine} allowed is one of ${OFFERED[engine].join(', ')}; write ${nearest}`;
}

/** Rejects options of other engines. `reasons` says for each why this engine has no use for it. */
export function refuseOptions(
  context: CheckContext,
  name: string,
  engine: EngineName,
  reasons: Readonly<Record<string, string>>,
): void {
  for (const [option, why] of Object.entries(reasons)) {
    const given = givenOf(context, name, option);
    if (given === null) continue;
    const message = `${given.path} is ${show(given.value)}, but with the engine ${engine} ${why}: leave it out`;
    report(context, 'error', given, message);
  }
}
