/** The `engines` of package.json, which npm only warns about. An older Node.js would fail with an obscure error, so this file stays JavaScript. */
export function requireSupportedNode(version = process.versions.node) {
  if (Number.parseInt(version, 10) >= 26) return;
  console.error(`Daybook needs Node.js 26 or newer, but this is ${version}. Install it from https://nodejs.org, and try again.`);
  process.exit(2);
}
