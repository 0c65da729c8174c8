import { spec } from './spec.js';

/** Errors of the command line about its surroundings: the operating system, and the servers that it copies from and to. */
export const TOOL_ERRORS = {
  file_unusable: spec(
    'A file or directory cannot be used',
    400,
    'ERR',
    2,
    'never',
    'Check the path, its kind and its permissions. Temporary files go to the directory that TMPDIR names.',
  ),
  system_failed: spec(
    'The operating system could not do an operation',
    500,
    'ERR',
    1,
    'never',
    'The detail names the operation and the cause, for example a full disk. Output that was written so far is incomplete.',
  ),
} as const;
