import { createAjv } from './ajv.js';
import { topologySchema } from './schema.js';

/**
 * Checks a parsed topology against its schema. Compiling the schema takes longer than the start of Node.js, so the build
 * replaces this module's output by the compiled function (host/prepare.ts).
 */
export const validateFile = createAjv().compile(topologySchema());
