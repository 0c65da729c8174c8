import t from 'tap';
import { runScenarios } from './crowd.js';
import { RULES } from './rules.js';

t.setTimeout(600_000);

await runScenarios(t, RULES);
