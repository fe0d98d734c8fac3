export { Authority } from './authority.js';
export { frontEndUnderTest, rest, TestClient, TestCluster, type UnderTest, type UnderTestOptions } from './front-end-under-test.js';
export { tokenOf, withTokens } from './tokens.js';
