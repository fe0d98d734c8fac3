// Apache Pulsar's distributions. `PULSAR_HOME` replaces either of them.
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cached, maven, pomOf, runTool } from './downloads.ts';

/** The differential and migration tests compare Daybook with this release. */
const referenceVersion = '4.0.8';
/** The benchmarks' peer. */
const latestVersion = '5.0.1';

function referenceDistribution(): string {
  return cached(`pulsar-${referenceVersion}`, (folder) => {
    const archive = `pulsar-server-distribution-${referenceVersion}-bin.tar.gz`;
    const artifact = `org.apache.pulsar:pulsar-server-distribution:${referenceVersion}:tar.gz:bin`;
    maven(folder, 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${folder}`);
    runTool(folder, 'tar', 'xzf', archive, '--strip-components=1');
    rmSync(join(folder, archive));
  });
}

/** Maven Central has this release's jars but no distribution, so the scripts and settings come from the reference release. */
function latestDistribution(): string {
  return cached(`pulsar-${latestVersion}`, (folder) => {
    const older = referenceDistribution();
    for (const part of ['bin', 'conf']) cpSync(join(older, part), join(folder, part), { recursive: true });
    // The broker takes the defaults of its own release.
    writeFileSync(join(folder, 'conf/broker.conf'), '');
    const appender = { name: 'Console', PatternLayout: { Pattern: '%d %level %logger: %msg%n' } };
    const logging = { Appenders: { Console: appender }, Loggers: { Root: { level: 'warn', AppenderRef: { ref: appender.name } } } };
    writeFileSync(join(folder, 'conf/log4j2.yaml'), JSON.stringify({ Configuration: logging }));

    const artifacts = [
      `org.apache.pulsar:pulsar-broker:${latestVersion}`,
      `org.apache.pulsar:pulsar-client-tools:${latestVersion}`,
      'org.apache.bookkeeper.stats:prometheus-metrics-provider:4.18.2',
    ];
    const boms = ['com.fasterxml.jackson:jackson-bom:2.21.7', 'io.netty:netty-bom:4.2.19.Final'];
    writeFileSync(join(folder, 'dependencies.xml'), pomOf(artifacts, { boms, excluded: ['org.apache.distributedlog:distributedlog-core'] }));
    const copy = ['dependency:copy-dependencies', '-DoutputDirectory=lib', '-DincludeScope=runtime', '-Dmdep.prependGroupId=true'];
    maven(folder, '-f', 'dependencies.xml', ...copy);
    // Only the cluster's set-up needs DistributedLog, and the older release serves for that.
    for (const jar of readdirSync(join(older, 'lib'))) {
      if (/distributedlog|libthrift/.test(jar)) cpSync(join(older, 'lib', jar), join(folder, 'lib', jar));
    }
  });
}

export function referencePulsarHome(): string {
  return process.env.PULSAR_HOME ?? referenceDistribution();
}

export function latestPulsarHome(): string {
  return process.env.PULSAR_HOME ?? latestDistribution();
}

export function pulsarVersionIn(home: string): string {
  return /pulsar-broker-(\d.*)\.jar/.exec(readdirSync(join(home, 'lib')).join('\n'))?.[1] ?? 'of an unknown version';
}
