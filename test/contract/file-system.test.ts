import t from 'tap';
import { SimulatedFileSystem } from '../../src/storage/memory/simulated-file-system.js';
import { nodeFileSystem } from '../../src/storage/node-file-system.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { fileSystemContract } from './file-system.js';

t.test('node', async (t) => fileSystemContract(t, (t) => ({ fs: nodeFileSystem, dir: testDirectory(t) })));
t.test('simulated', async (t) => fileSystemContract(t, () => ({ fs: new SimulatedFileSystem(), dir: '/dir' })));
