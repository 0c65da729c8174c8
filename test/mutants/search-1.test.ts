import { testNoticed } from './notice.js';

testNoticed(1, 4);
