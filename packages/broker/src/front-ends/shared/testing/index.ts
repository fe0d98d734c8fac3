export { RawClient } from '../../binary/testing/raw-client.ts';
export { Authority } from './authority.ts';
export { listen, type ServerEvent } from './event-listener.ts';
export { frontEndUnderTest, rest, TestClient, TestCluster, type UnderTest, type UnderTestOptions } from './front-end-under-test.ts';
export { type ProviderOptions, startOpenIdProvider, visit } from './open-id-provider.ts';
export { tokenOf, withTokens } from './tokens.ts';
