/**
 * The version of Redis that Kvorum reports: the highest one whose commands are all offered or refused by name. Clients
 * choose their commands by it.
 */
export const REDIS_VERSION = '7.4.0';
