import { testRelease } from './released.js';

testRelease('5daa68d');
