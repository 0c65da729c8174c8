import { testRelease } from './released.js';

testRelease('01c1362b');
