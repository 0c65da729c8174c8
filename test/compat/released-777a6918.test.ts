import { testRelease } from './released.js';

testRelease('777a6918');
