import { ERRORS, type ErrorSpec, type RetryHint } from '../../src/base/errors/catalogue.js';

const RETRY_MEANS: Readonly<Record<RetryHint, string>> = {
  safe: 'The request had no effect and may be retried immediately.',
  after: 'The request had no effect; retry after a delay. HTTP responses carry `Retry-After`.',
  elsewhere: 'The request had no effect; another replica can serve it.',
  'outcome-unknown':
    'The request may or may not have taken effect. Retry with the same `client_id` and `seq`, which applies it ' +
    'once, or read back.',
  never: 'The request itself must change.',
};

/** The text of docs/errors.md. */
export function generateErrorDocs(): string {
  const entries: (readonly [string, ErrorSpec])[] = Object.entries(ERRORS);
  const meanings = Object.entries(RETRY_MEANS).map(([hint, meaning]) => `- \`${hint}\`: ${meaning}`);
  return [
    '# Errors',
    '',
    'This page lists every error code, with its cause, its remedy and whether a retry is safe. An HTTP error is an',
    '`application/problem+json` document with the fields `code` and `retry`. A Redis error reply begins with the listed',
    'word, and the command line ends with the listed exit code:',
    '',
    '```',
    '$ kvorum get missing',
    'error: There is no key "missing"',
    `  because  ${ERRORS.key_not_found.title}`,
    `  help     ${ERRORS.key_not_found.help}`,
    '  see      docs/errors.md, key_not_found',
    '```',
    '',
    '## What `retry` means',
    '',
    ...meanings,
    '',
    '## Codes',
    '',
    ...entries.flatMap(([code, spec]) => entry(code, spec)),
    '',
  ]
    .join('\n')
    .replace(/\n+$/, '\n');
}

function entry(code: string, { title, http, resp, exit, retry, help }: ErrorSpec): string[] {
  const facts = `HTTP ${http} · Redis \`-${resp}\` · exit code ${exit} · retry \`${retry}\``;
  return [`### \`${code}\``, '', `${title}. ${help}`, '', facts, ''];
}
