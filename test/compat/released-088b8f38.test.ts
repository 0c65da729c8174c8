import { testRelease } from './released.js';

testRelease('088b8f38');
