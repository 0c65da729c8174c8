import { register } from 'node:module';

/**
 * `node --import ./dist/test/mutants/register.js …` allows imports of `file.js?mutant=name`. With KVORUM_MUTANT=name the
 * whole program is that mutant. With KVORUM_SHIFT=n every simulation begins with n more random draws.
 */
register('./hooks.js', {
  parentURL: import.meta.url,
  data: {
    root: new URL('../../', import.meta.url).href,
    everywhere: process.env['KVORUM_MUTANT'] ?? null,
    isShifted: Number(process.env['KVORUM_SHIFT']) > 0,
  },
});
