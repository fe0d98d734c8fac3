/** The `engines` of package.json, which npm only warns about. An older Node.js would fail with an obscure import error. */
export function requireSupportedNode(version = process.versions.node) {
  const [major, minor] = version.split('.').map(Number);
  if (major >= 23 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19)) return;
  console.error(`Daybook needs Node.js 24 or newer, or 22 from 22.12, or 20 from 20.19; this is ${version}. Install one of those and try again.`);
  process.exit(2);
}
