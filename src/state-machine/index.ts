export { BatchBuilder } from '../kv/batch-builder.js';
export { countCommands, decodeBatch, validateBatch, type DecodedBatch } from '../kv/batch-reader.js';
export type { Cause, Change, ChangeHistory } from '../kv/history.js';
export type { FrozenState, KvBase, KvChange } from '../kv/records.js';
export { KvStateMachine } from './state-machine.js';
export type * from '../kv/types.js';
