import { brokerConfigSchema } from '@daybook/broker';
import t from 'tap';
import { placementOptions } from './broker-placement.js';

t.test('broker placement: a zone → its location, unless one is set, and acknowledgements across zones', async (t) => {
  const options = (settings: object, zone?: string) => placementOptions(brokerConfigSchema.parse(settings), zone);
  t.has(options({}), { networkLocation: '/default-region/default-rack', preferFaultDomainsForWrite: false });
  t.has(options({}, 'a'), { networkLocation: '/a/default-rack', preferFaultDomainsForWrite: true });
  t.has(options({ networkLocation: '/x/1' }, 'a'), { networkLocation: '/x/1' });
});
