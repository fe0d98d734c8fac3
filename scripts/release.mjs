// npm run release [-- --tag vX.Y.Z]: checks the checkout and builds its release files into release/. Publishes nothing.
import { spawnSync } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { advisoryProblems } from './advisories.mjs';
import { librariesIn } from './licences.mjs';
import { releaseProblems, versionOf } from './release-checks.mjs';
import { install, requireSupportedSystem, root } from './steps.mjs';

/** The packages that users install, each with the licence files in which the build lists the libraries that it bundled. */
const shipped = {
  'packages/cli': ['bundle/LICENSES.txt', 'bundle/site/LICENSES.txt'],
  'packages/client': [],
};

/**
 * @param {string} cwd
 * @param {string} command
 * @param {string[]} args
 * @returns {string} Its standard output.
 */
function outputOf(cwd, command, ...args) {
  const { status, stdout, error } = spawnSync(command, args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26, stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) throw new Error(`\`${command} ${args.join(' ')}\` failed. ${error?.message ?? stdout}`);
  return stdout.trim();
}

/** @returns {string} The path of Helm, which is installed as for the chart's tests if it is missing. */
function findHelm() {
  const script = 'command -v helm || { . test/kubernetes/tools.sh && ensure_helm >&2 && command -v helm; }';
  const { status, stdout } = spawnSync('bash', ['-c', script], { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) throw new Error('Packaging the chart needs Helm. Install `helm`, or `micromamba` to have it downloaded.');
  return stdout.trim();
}

/**
 * npm describes the whole workspace, build tools included, and knows nothing of bundling. This keeps what one package ships.
 *
 * @typedef {{ 'bom-ref': string, name: string }} Component
 * @param {{ metadata: object, components: Component[], dependencies: { ref: string, dependsOn: string[] }[] }} workspace CycloneDX.
 * @param {string} folder The built package.
 * @param {string[]} licenceFiles
 * @returns {object}
 */
function sbomOf(workspace, folder, licenceFiles) {
  const { name, version, description, license, dependencies = {} } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const libraries = new Set([
    ...Object.entries(dependencies).map((pair) => pair.join('@')),
    ...licenceFiles.flatMap((file) => librariesIn(readFileSync(join(folder, file), 'utf8'))),
  ]);
  const components = Array.from(libraries, (library) => {
    const found = workspace.components.find((component) => component['bom-ref'] === library);
    if (found === undefined) throw new Error(`${name} ships ${library}, which \`npm sbom\` does not list.`);
    // npm marks bundled libraries as optional development dependencies.
    return { ...found, scope: 'required', properties: [] };
  });
  const ref = `${name}@${version}`;
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
  const component = { 'bom-ref': ref, type: 'library', name, version, description, purl, licenses: [{ license: { id: license } }] };
  return {
    ...workspace,
    serialNumber: `urn:uuid:${randomUUID()}`,
    metadata: { ...workspace.metadata, lifecycles: [{ phase: 'build' }], component },
    components,
    dependencies: [{ ref, dependsOn: [...libraries] }],
  };
}

/**
 * Builds from an export of HEAD, so that no ignored or outdated file of the checkout gets into a package.
 *
 * @param {string} scratch An empty folder.
 * @param {boolean} isTrial
 * @returns {Promise<string>} The folder with the release files.
 */
async function buildRelease(scratch, isTrial) {
  const helm = findHelm();
  const source = join(scratch, 'source');
  const files = join(scratch, 'files');
  for (const folder of [source, files]) mkdirSync(folder);
  outputOf(root, 'git', 'archive', '--output', `${source}.tar`, 'HEAD');
  outputOf(source, 'tar', '-xf', `${source}.tar`);
  outputOf(source, helm, 'package', 'deploy/helm/daybook', '--destination', scratch);
  // Helm names the chart as npm names the command's package.
  const version = versionOf(source);
  cpSync(join(scratch, `daybook-${version}.tgz`), join(files, `daybook-chart-${version}.tgz`));
  if ((await install(source)) !== 0) throw new Error('`npm ci` failed.');
  const workspace = JSON.parse(outputOf(source, 'npm', 'sbom', '--sbom-format=cyclonedx', '--package-lock-only', '--include=dev'));
  const libraries = new Set();
  for (const [folder, licenceFiles] of Object.entries(shipped)) {
    const tarball = outputOf(source, 'npm', 'pack', '--silent', '--workspace', folder, '--pack-destination', files);
    const sbom = sbomOf(workspace, join(source, folder), licenceFiles);
    writeFileSync(join(files, tarball.replace(/tgz$/, 'cdx.json')), `${JSON.stringify(sbom, null, 2)}\n`);
    for (const component of sbom.components) libraries.add(component['bom-ref']);
  }
  const advisories = advisoryProblems([...libraries], { isTrial });
  if (advisories.length > 0) throw new Error(advisories.join('\n'));
  const sumOf = (name) =>
    createHash('sha256')
      .update(readFileSync(join(files, name)))
      .digest('hex');
  writeFileSync(
    join(files, 'SHA256SUMS'),
    readdirSync(files)
      .map((name) => `${sumOf(name)}  ${name}\n`)
      .join(''),
  );
  return files;
}

requireSupportedSystem();
const scratch = mkdtempSync(join(tmpdir(), 'daybook-release-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
try {
  const { tag } = parseArgs({ options: { tag: { type: 'string' } } }).values;
  const problems = releaseProblems(root, tag);
  if (problems.length > 0) throw new Error(problems.join('\n'));
  const target = join(root, 'release');
  const files = await buildRelease(scratch, tag === undefined);
  rmSync(target, { recursive: true, force: true });
  cpSync(files, target, { recursive: true });
  console.log(`Built Daybook ${versionOf(root)}. Nothing was published.`);
  for (const name of readdirSync(target)) console.log(`  release/${name}`);
} catch (error) {
  console.error(`No release was built.\n${error.message}`);
  if (error.code?.startsWith('ERR_PARSE_ARGS')) console.error('Usage: npm run release [-- --tag vVERSION]');
  process.exitCode = 1;
}
