import { testRelease } from './released.js';

testRelease('b405a445');
