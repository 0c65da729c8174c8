/** The version of Kvorum; package.json says the same (a test compares them). */
export const VERSION = '0.11.0';
