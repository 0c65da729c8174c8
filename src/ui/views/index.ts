import type { View } from '../shell/app.js';
import { ApiReference } from './api-reference.js';
import { Keys } from './keys/keys.js';
import { Keyspaces } from './keyspaces.js';
import { Load } from './load.js';
import { Overview } from './overview.js';

/** The views of every replica's page, in the order of the navigation. */
export const REPLICA_VIEWS: readonly View[] = [
  { id: 'overview', title: 'Overview', icon: 'overview', component: Overview },
  { id: 'keyspaces', title: 'Keyspaces', icon: 'layers', component: Keyspaces },
  { id: 'keys', title: 'Keys', icon: 'key', component: Keys },
  { id: 'load', title: 'Load', icon: 'activity', component: Load },
  { id: 'api', title: 'API', icon: 'code', component: ApiReference },
];
