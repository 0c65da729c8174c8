import { Ajv, type Options } from 'ajv';
import { parseAddress } from './address.js';

/** The formats that the schemas of options name. */
export const FORMATS = {
  'kvorum-address': { type: 'string', validate: (text: string): boolean => typeof parseAddress(text) !== 'string' },
} as const;

/** A compiler for the schema of a topology, or of one option. */
export function createAjv(options: Options = {}): Ajv {
  // Validating the schema would double the compile time, so only tests do it.
  const checks = { allErrors: true, allowUnionTypes: true, strict: true, validateSchema: false };
  return new Ajv({ ...checks, formats: FORMATS, ...options });
}
