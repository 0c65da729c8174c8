/**
 * Finds secrets in the text of a topology, so that diagnostics do not print them. In an invalid file a secret may be
 * misspelt, misplaced or unparsable, so the search is textual and errs towards hiding.
 */

/** A line that begins a section with a secret option: `auth:` or `"session": {`. */
const SECTION = /^\W*(?:auth|session)\b/i;
/** Such a section inside a line in flow style: `{ cluster: shop, auth: { … } }`. */
const INLINE_SECTION = /[{,]\s*"?(?:auth|session)"?\s*:/;
const COMMENT = /^\s*#/;

/** The end of a secret's name, also misspelt: `password`, `passwd`, `pass`, `apiToken`. `passwordFile` names only a path. */
const SECRET_NAME = /pass(?:w\w*?)?(?<!file)|secret|token|key/;
/** The separator between a name and its value: `:` in YAML, `":` in JSON, or `=`. */
const SEPARATOR = /["']?\s*[:=]/;
/** A value that is the path of a certificate's private key, and so no secret: `key: tls/n1.key`. */
const KEY_FILE = /\s*["']?[^\s,}]+\.(?:key|pem)\b/;
/** A secret's name (group 1), its separator (group 2), and the rest of the line: `password: hunter2`. */
const ASSIGNMENT = new RegExp(`(${SECRET_NAME.source})(${SEPARATOR.source})(?!${KEY_FILE.source}).*`, 'i');

/** True if `name`, a top-level key of a topology, is that of a section with a secret option. */
export function isSecretSection(name: unknown): boolean {
  return typeof name === 'string' && SECTION.test(name);
}

/** Flags the lines that may hold a secret: those that name one or its section, and the lines indented below them. */
export function secretLines(lines: readonly string[]): readonly boolean[] {
  /** The indentation of the flagged line whose block is still open, or infinity if there is none. */
  let openIndent = Number.POSITIVE_INFINITY;
  return lines.map((line) => {
    const indent = line.search(/[^\s]/);
    if (indent > openIndent) return true;
    // Blank lines and comments neither open nor close a block, but a comment may hold a former secret.
    if (indent === -1 || COMMENT.test(line)) return ASSIGNMENT.test(line);
    const isSecret = SECTION.test(line) || INLINE_SECTION.test(line) || ASSIGNMENT.test(line);
    openIndent = isSecret ? indent : Number.POSITIVE_INFINITY;
    return isSecret;
  });
}

/** A value for a message, cut off where a secret may begin: `{"password":"x"}` becomes `{"password": (not shown)`. */
export function beforeSecret(text: string): string {
  return text.replace(ASSIGNMENT, '$1$2 (not shown)');
}
