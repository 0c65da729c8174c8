import { testRelease } from './released.js';

testRelease('4495295b');
