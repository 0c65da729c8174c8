/** Worlds without faults, in which planned operations overlap and no request may fail. */
import { above, busy, testWorlds, type Coverage } from './sweep.js';

const common: Coverage = (statistics) => {
  const { messages, overlaps, reconnections } = statistics.calm;
  return { ...busy(statistics), ...above({ messages, overlaps, reconnections }) };
};
const ordered: Coverage = ({ calm }) => above({ ...calm.operations, lastingFaults: calm.lastingFaults });
const leaderless: Coverage = ({ calm }) => {
  const { transfer: _transfer, ...possible } = calm.operations;
  return above({ ...possible, lastingFaults: calm.lastingFaults });
};

testWorlds(
  { engine: 'raft', modes: ['calm'], seeds: [1, 20], common, rare: ordered },
  { engine: 'semisync', modes: ['calm'], seeds: [1, 30], common, rare: ordered },
  { engine: 'lww', modes: ['calm', 'merge'], seeds: [1, 10], common, rare: leaderless },
  { engine: 'causal', modes: ['calm'], seeds: [0, 10], common, rare: leaderless },
  { engine: 'lww', modes: ['calm'], seeds: [0, 5] },
  { engine: 'causal', modes: ['calm', 'merge'], seeds: [0, 5] },
);
