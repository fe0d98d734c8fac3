export { RawClient } from '../../binary/testing/raw-client.js';
export { Authority } from './authority.js';
export { listen, type ServerEvent } from './event-listener.js';
export { frontEndUnderTest, rest, TestClient, TestCluster, type UnderTest, type UnderTestOptions } from './front-end-under-test.js';
export { type ProviderOptions, startOpenIdProvider, visit } from './open-id-provider.js';
export { tokenOf, withTokens } from './tokens.js';
