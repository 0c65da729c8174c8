/** The changes of bounds at run time, which overlay the options of the topology or of a keyspace's creation. */
import type { ReplicaId, Revision } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import type { BoundOptions, EvictionPolicy } from '../../base/eviction.js';
import type { KeyspaceConfig } from '../../config/topology.js';

const OPTIONS = ['maxBytes', 'eviction', 'boundScripts'] as const;

/** A keyspace as the topology or its creation defines it. */
export interface Definition {
  readonly config: KeyspaceConfig;
  readonly options: BoundOptions;
  /** The revision that created a keyspace which can be dropped; 0 for any other. */
  readonly created: number;
}

export interface AlteredOption {
  readonly option: keyof BoundOptions;
  readonly value: BoundOptions[keyof BoundOptions];
  /** The defined value at the time. The altered one yields once the topology gives another. */
  readonly overrides?: BoundOptions[keyof BoundOptions];
  /** The replica whose topology `overrides` is from. */
  readonly origin: ReplicaId;
}

export interface Alteration {
  readonly created: number;
  readonly options: readonly AlteredOption[];
  readonly revision: Revision;
}

function isOutdated({ option, overrides }: AlteredOption, { options }: Definition): boolean {
  const absent = option === 'boundScripts' ? true : undefined;
  return (options[option] ?? absent) !== (overrides ?? absent);
}

function evictsLess({ option, value }: AlteredOption, { options }: Definition): boolean {
  if (option === 'maxBytes') return value === 0 || Number(value) > (options.maxBytes ?? Number.POSITIVE_INFINITY);
  return value === 'noeviction';
}

function alteredOptions({ created }: Definition, alteration: Alteration | undefined): readonly AlteredOption[] {
  return alteration?.created === created ? alteration.options : [];
}

/** Overlays the defined options with the altered ones. The result is valid in a topology, so a backup can restore it. */
export function optionsInForce(
  definition: Definition,
  alteration: Alteration | undefined,
  peers: readonly ReplicaId[] = [],
): BoundOptions {
  const options = { ...definition.options };
  for (const altered of alteredOptions(definition, alteration)) {
    // A file that differs from the origin's may be the older one. The origin deletes the option once its own file changes.
    const isSafer = peers.includes(altered.origin) && evictsLess(altered, definition);
    if (isSafer || !isOutdated(altered, definition)) Object.assign(options, { [altered.option]: altered.value });
  }
  const { boundScripts, eviction, maxBytes = 0 } = options;
  return {
    ...(maxBytes > 0 ? { maxBytes, eviction: eviction ?? 'noeviction' } : eviction && { eviction: 'noeviction' }),
    ...(boundScripts === false && { boundScripts }),
  };
}

/** Adds the policy that a change of the bound implies. `policy` is the one in force. Throws bad_request. */
export function completed(change: BoundOptions, own: BoundOptions, policy: EvictionPolicy): BoundOptions {
  const { eviction, maxBytes } = change;
  if (maxBytes === 0) return { ...change, eviction: 'noeviction' };
  if (own.maxBytes !== undefined) return change;
  if (maxBytes !== undefined) return { ...change, eviction: eviction ?? policy };
  if (eviction === undefined || eviction === 'noeviction') return change;
  throw new KvorumError('bad_request', `The policy ${eviction} needs a bound beside it: add --max-bytes`);
}

/** The altered options after a change at the replica `origin`, without those that its edited topology has replaced. */
export function withChange(
  definition: Definition,
  before: Alteration | undefined,
  change: BoundOptions,
  origin: ReplicaId,
): readonly AlteredOption[] {
  const kept = alteredOptions(definition, before).filter(
    (each) => each.origin !== origin || !isOutdated(each, definition),
  );
  return OPTIONS.flatMap((option) => {
    const value = change[option];
    if (value === undefined) return kept.filter((each) => each.option === option);
    return { option, value, overrides: definition.options[option], origin };
  });
}

export function withoutBound({ eviction: _eviction, maxBytes: _maxBytes, ...config }: KeyspaceConfig): KeyspaceConfig {
  return config;
}

/** Replaces the options of the bound in a keyspace's configuration. */
export function withBound(config: KeyspaceConfig, options: BoundOptions): KeyspaceConfig {
  const { boundScripts: _boundScripts, ...rest } = withoutBound(config);
  return { ...rest, ...options } as KeyspaceConfig;
}
