import { testNoticed } from './notice.js';

testNoticed(4, 4);
