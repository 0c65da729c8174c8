import { test, vi } from 'vitest';
import { declareTests } from './scenario.mjs';

declareTests(test, { fake: () => vi.useFakeTimers({ now: 0 }), restore: () => vi.useRealTimers() });
