export { RunHost, type RunHostOptions } from './run-host.js';
export { RunStore } from './run-store.js';
export { DEFAULT_TUNING, TINY_TUNING, type RunTuning } from './tuning.js';
