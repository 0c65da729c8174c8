import { testRelease } from './released.js';

testRelease('8d7ca481');
