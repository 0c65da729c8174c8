import { jest, test } from '@jest/globals';
import { declareTests } from './scenario.mjs';

declareTests(test, { fake: () => jest.useFakeTimers({ now: 0 }), restore: () => jest.useRealTimers() });
