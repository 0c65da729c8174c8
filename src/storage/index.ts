export { openStorage, type StorageOptions } from './disk-storage.js';
export { isDirectoryDamage } from './damage.js';
export { setAsideDirectory } from './set-aside.js';
export { openMemoryStorage } from './memory/memory-storage.js';
