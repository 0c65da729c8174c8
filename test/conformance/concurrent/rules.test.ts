import t from 'tap';
import { IS_LONG } from '../../fixtures/effort.js';
import { KINDS, runScenarios } from './crowd.js';
import { RULES } from './rules.js';

t.setTimeout(600_000);

await runScenarios(t, RULES, IS_LONG ? KINDS : ['default', 'placed']);
