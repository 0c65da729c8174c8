import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { withOwnAddresses } from '../../../src/cli/own-addresses.js';
import { loadTopology } from '../../../src/config/load.js';
import { exactly } from '../../fixtures/patterns.js';

const replicas = [1, 2, 3].map((at) => ({ id: `n${at}`, peer: `10.0.0.${at}:7101`, http: `10.0.0.${at}:8101` }));
const text = JSON.stringify({ cluster: 'c', insecureAllowRemote: true, replicas });
const { topology } = loadTopology({ text });
const error = new KvorumError('config_invalid', 'cannot listen on 10.0.0.1:7101: listen EADDRNOTAVAIL');

t.test('a start of the replicas of all hosts on one host asks to name its own', async (t) => {
  t.matchStrict(withOwnAddresses(error, topology, new Set(['10.0.0.2'])), {
    code: exactly('address_not_local'),
    message:
      /does not have the address 10\.0\.0\.1, where n1 listens\. Start only n2 here: add --replica n2, or `local: \[n2\]`/,
  });
  t.matchStrict(withOwnAddresses(error, topology, new Set()), {
    message: /No replica of the file has an address of this host\. Put in those of your hosts/,
  });
  t.matchStrict(withOwnAddresses(error, topology, new Set(['10.0.0.1', '10.0.0.2', '10.0.0.3'])), {
    message: /EADDRNOTAVAIL: this host does not have that address\. Correct it in the file$/,
  });
  const other = new KvorumError('address_in_use', 'in use');
  t.equal(withOwnAddresses(other, topology), other);
});
