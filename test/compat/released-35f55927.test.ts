import { testRelease } from './released.js';

testRelease('35f55927');
