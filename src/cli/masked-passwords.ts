/**
 * Patterns that capture a label and the secret after it. In a message `lead` must precede them, which distinguishes an
 * address from a key like `user:ann@b`.
 */
const PASSWORDS: readonly (readonly [pattern: RegExp, lead: string, mask: string])[] = [
  // URL passwords, up to the last `@`: without percent-encoding they may contain any character.
  [/^(?:[^:]*:\/+)?([^:/]*:)(.+@)/s, '/', '***@'],
  [/[?& ](password=)([^& ]+)/i, '', '***'],
  // Secrets in an unknown flag or a malformed --set, and tokens anywhere.
  [/^(--pass\w*=|auth\.password[:=]|session\.key[:=])(.+)/s, '', '***'],
  [/(kvt_[A-Za-z0-9]{8}_)([\w-]{32})/, '', '***'],
];

/** Masks the passwords in the addresses among `inputs` (arguments, environment), wherever a message repeats them. */
export function withoutPasswords(text: string, inputs: readonly (string | undefined)[]): string {
  let masked = text;
  for (const input of inputs.flatMap((each = '') => [each, ...each.split(',')])) {
    for (const [pattern, lead, mask] of PASSWORDS) {
      const [, label, secret] = pattern.exec(input) ?? [];
      if (secret === undefined) continue;
      // Messages quote some inputs as JSON.
      for (const form of [secret, JSON.stringify(secret).slice(1, -1)]) {
        masked = masked.replaceAll(`${lead}${label}${form}`, () => `${lead}${label}${mask}`);
      }
    }
  }
  return masked;
}
