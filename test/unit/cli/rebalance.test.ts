import t from 'tap';
import { rebalanceCommand } from '../../../src/cli/commands/rebalance.js';

t.test('a repeated --drain or --undrain adds to the earlier one', (t) => {
  const command = rebalanceCommand();
  command.parseOptions('--drain n1 --undrain n5 --drain n2,n3 --undrain n6'.split(' '));
  t.hasStrict(command.opts(), { drain: 'n1,n2,n3', undrain: 'n5,n6' });
  t.end();
});
