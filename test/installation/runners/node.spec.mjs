import { mock, test } from 'node:test';
import { declareTests } from './scenario.mjs';

declareTests(test, { fake: () => mock.timers.enable(), restore: () => mock.timers.reset() });
