import { testRelease } from './released.js';

testRelease('c9509517');
