import { inProcessBookie } from '@daybook/metadata';
import { bookieId } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import { brokerProcessConfigSchema } from '../members/broker-config.ts';
import { ledgersParentUrl } from '../members/pulsar-conf.ts';
import { fittingMessageSize } from './external-bookkeeper.ts';

const parse = (settings: object) => brokerProcessConfigSchema.parse({ metadata: 'zk://a/daybook', ...settings });

t.test('bookkeeperMetadataServiceUri takes the forms that Pulsar takes, for the supported layout', async (tt) => {
  for (const [uri, url] of [
    ['zk+hierarchical://a:1;b:2/ledgers', 'zk://a:1,b:2'],
    ['zk+null://a:1/bk/ledgers/', 'zk://a:1/bk'],
    ['zk://zk:2181/ledgers', 'zk://zk:2181'],
    ['metadata-store:zk:a:1,b:2/bk', 'zk://a:1,b:2/bk'],
  ])
    tt.equal(ledgersParentUrl(parse({ bookkeeperMetadataServiceUri: uri }).bookkeeperMetadataServiceUri), url);
  for (const uri of ['zk+longhierarchical://a/ledgers', 'zk+flat://a/ledgers', 'zk://a/other', 'zk://ledgers', 'etcd://a/ledgers'])
    tt.throws(() => parse({ bookkeeperMetadataServiceUri: uri }), /expected zk\+hierarchical/, uri);
});

t.test("maxMessageSize is lowered only for Apache's bookies", async (tt) => {
  const limit = (settings: object, ...kinds: boolean[]) => {
    const list = () => kinds.map((isApache) => ({ ...inProcessBookie(bookieId('b'), '1'), isApache }));
    return fittingMessageSize(parse(settings), { list, onChange: () => ({ stop: () => undefined }) }, silentLogger);
  };
  tt.equal(limit({}, false), 5_242_880);
  tt.equal(limit({}, false, true), 5_176_320);
  tt.equal(limit({ bookkeeperMetadataServiceUri: 'zk://a/ledgers' }), 5_176_320);
  tt.equal(limit({ nettyMaxFrameSizeBytes: 5_400_000 }, true), 5_242_880);
  tt.equal(limit({ maxMessageSize: 1_000 }, true), 1_000);
});
