import { testNoticed } from './notice.js';

testNoticed(2, 4);
