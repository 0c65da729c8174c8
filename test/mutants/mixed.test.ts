import { MIXED_MUTANTS } from './catalogue/mixed.js';
import { testNoticed } from './notice.js';

testNoticed('features that meet', MIXED_MUTANTS);
