/**
 * The feature level of a leader-based group selects the entry formats and the command semantics that its log may use.
 * Each command states the level that it was written for, so an old entry replays by its own rules, and applying a
 * command raises the group to that level. A level never falls.
 *
 * This version writes at LOWEST_LEVEL or above. The gates of lower levels decide only how a stored entry is applied, and
 * what a group does until its leader has raised it.
 *
 * - 0: releases up to 4495295b. Every replica runs a script from its source in the log.
 * - 1: scripts run at the leader, calls have a budget, Lua has 64-bit integers, and loaded scripts are replicated.
 * - 2: collections.
 * - 3: the leader executes all calls under its own policy, and replicas apply their effects without a budget,
 *   or store them as records.
 * - 4: commands behave as in Redis 7.4, keys may be longer than 1,900 bytes, leaderless keyspaces may merge, and caches evict.
 * - 5: the keys of merging keyspaces have generations, groups have private records, locks are marked,
 *   and streams have the deletions of Redis 8.2.
 * - 6: the leader of a `semisync` pair can be rebuilt during a removal.
 * - 7: a cluster without a system group gets a history id, each epoch of `semisync` gets an id, and leases are renewed silently.
 * - 8: TIME and PUBLISH are calls of their transaction, users can be denied commands, and the cluster can be archived.
 * - 9: large strings are stored in pages, batches name their authors, users have ACL rules, and writes can be undone or rewound.
 * - 10: an undo changes single elements and counters, a key's name makes no lock, ZADD NX merges, and users have selectors and several passwords.
 */
import { LIMITS } from '../base/limits.js';
import type { Command } from './types.js';

/** The lowest level at which a replica writes: that of the previous release, which every peer supports. */
export const LOWEST_LEVEL = 9;

/** The feature level from which the leader executes every command with calls before it is logged. */
export const ADMISSION_LEVEL = 3;

/** The feature level from which the fields of a hash may expire. */
export const FIELD_EXPIRY_LEVEL = 3;

/** The feature level from which commands have the replies and encodings of Redis 7.4. */
export const REDIS_7_4_LEVEL = 4;

/** The feature level from which keys may be longer than `LIMITS.shortKeyBytes`. */
export const LONG_KEYS_LEVEL = 4;

/** The feature level from which members of a keyspace with `conflicts: merge` write merge batches. */
export const MERGE_LEVEL = 4;

/** The feature level from which a leader may log evictions. */
export const EVICTION_LEVEL = 4;

/** The feature level from which each creation of a merged key begins a generation (merged/EXPIRY.md). */
export const GENERATIONS_LEVEL = 5;

/** The feature level from which the items of locks are marked (locks.ts). */
export const LOCK_MARK_LEVEL = 5;

/** The feature level from which the removal of stream entries can take consumer groups into account, as in Redis 8.2. */
export const STREAM_REFERENCES_LEVEL = 5;

/** The feature level from which groups have private records and an import mode (private-records.ts). */
export const PRIVATE_RECORDS_LEVEL = 5;

/** The level from which `key.evict` names a revision, and spares the keys that were written after it. */
export const EVICTION_FENCE_LEVEL = 5;

/** The feature level from which there are renewals, queued locks and registrations (LEASES.md). */
export const LEASES_LEVEL = 7;

/** The feature level from which TIME and PUBLISH are calls of their transaction (commands/queued-calls.ts). */
export const QUEUED_CALLS_LEVEL = 8;

/** The feature level from which a group can be rewound, and writes can be undone (commands/revert-calls.ts). */
export const REWIND_LEVEL = 9;

/** The feature level from which a rewind withdraws the cached results of client sessions (state-machine/sessions.ts). */
export const REWOUND_SESSIONS_LEVEL = 10;

/** The feature level from which large strings are stored in pages (string-store.ts), and their edits are charged by pages. */
export const PAGED_STRINGS_LEVEL = 9;

/** The feature level from which an intersection or difference may read its operands whole (collections/sieve.ts). */
export const SIEVE_LEVEL = 9;

/** The feature level from which a call that fills a new collection is charged by blocks (collections/record-load.ts). */
export const RECORD_LOADS_LEVEL = 9;

/** The feature level from which only a put that asks for the lock mark gets it, whatever the name of its key (locks.ts). */
export const ASKED_LOCKS_LEVEL = 10;

/** The feature level from which an undo can change single elements and counters (commands/undo-calls.ts). */
export const ELEMENT_UNDO_LEVEL = 10;

/** The feature level from which a merge batch may have the assignments of ZADD NX (merged/register.ts). */
export const FIRST_WRITER_LEVEL = 10;

/** The feature level from which a script without keys runs in one partition, and a script there cannot ask about all keys. */
export const RUNS_ONCE_LEVEL = 10;

/** The feature level from which users have selectors, several passwords and `nopass`, and scripts carry selectors. */
export const ACL_LEVEL = 10;

/** The highest feature level that changed a format. Commands may add levels (state-machine/supported-level.ts). */
export const FORMAT_LEVEL = 10;

/** The feature level that `command` was written for. */
export function levelOf({ calls, level }: Pick<Command, 'calls' | 'level'>): number {
  return level ?? calls?.level ?? 0;
}

/** The most calls of one command. From ADMISSION_LEVEL on, only the size of the command bounds them. */
export function callsMax(level: number): number {
  return level >= ADMISSION_LEVEL ? Number.POSITIVE_INFINITY : LIMITS.batchOperations;
}

/** The longest key that any replica can have stored at `level`. */
export function keyBytesCeilingAt(level: number): number {
  return level >= LONG_KEYS_LEVEL ? LIMITS.keyBytesCeiling : LIMITS.shortKeyBytes;
}
