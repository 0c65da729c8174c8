export { checkCausal } from './causal/check.js';
export { describeEvidence } from './causal/report.js';
export {
  checkSessions,
  SessionChecker,
  type Dot,
  type SessionOperation,
  type VersionVector,
} from './causal/sessions.js';
export { CAUSAL_LEVELS, type CausalOptions } from './causal/types.js';
export { checkVersions, compareVersions } from './causal/versions.js';
export { checkLinearizable, type CheckResult, type Verdict } from './check.js';
export { createModel, type Model } from './model.js';
export type { Operation, Outcome, Value, Version } from './operation.js';
