import { testNoticed } from './notice.js';

testNoticed(3, 4);
