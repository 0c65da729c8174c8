import { BACKUP_ERRORS } from './backup-errors.js';
import { CLUSTER_ERRORS } from './cluster-errors.js';
import { CONDITION_ERRORS } from './condition-errors.js';
import { ENGINE_ERRORS } from './engine-errors.js';
import { REQUEST_ERRORS } from './request-errors.js';
import type { ErrorSpec } from './spec.js';
import { START_ERRORS } from './start-errors.js';
import { STORAGE_ERRORS } from './storage-errors.js';
import { TOOL_ERRORS } from './tool-errors.js';

export type { ErrorSpec, RetryHint } from './spec.js';

const CATALOGUE = {
  ...REQUEST_ERRORS,
  ...CONDITION_ERRORS,
  ...ENGINE_ERRORS,
  ...CLUSTER_ERRORS,
  ...START_ERRORS,
  ...STORAGE_ERRORS,
  ...BACKUP_ERRORS,
  ...TOOL_ERRORS,
};

export type ErrorCode = keyof typeof CATALOGUE;

/** The one table of errors that a user can see. docs/errors.md is generated from it and a test keeps them equal. */
export const ERRORS: Readonly<Record<ErrorCode, ErrorSpec>> = CATALOGUE;
