// Level: integration

import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { SimClock } from '../sim/clock.ts';
import { EventQueue } from '../sim/event-queue.ts';
import { silentLogger } from '../telemetry/log.ts';
import { CertificateFiles } from './certificate-files.ts';

t.test('certificate files: replaced → whoever listens is told once; half of a pair → nothing changes until the other half is there', async (t) => {
  const folder = t.testdir();
  const file = (name: string) => join(folder, name);
  for (const name of ['used', 'next']) {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', file(`${name}.key`)];
    execFileSync('openssl', ['req', '-x509', ...key, '-subj', `/CN=${name}`, '-days', '2', '-out', file(`${name}.pem`)], { stdio: 'pipe' });
  }
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const files = { certificateFile: file('used.pem'), keyFile: file('used.key'), trustedFile: file('used.pem') };
  const certificates = new CertificateFiles(files, { clock, logger: silentLogger, settings: 'tests' });
  const told: string[] = [];
  const identity = (update: { certificate: Buffer } | null) =>
    void told.push(`identity ${update?.certificate.equals(certificates.current.cert as Buffer)}`);
  const authority = (update: { caCertificate: Buffer } | null) =>
    void told.push(`authority ${update?.caCertificate.length === certificates.current.ca?.length}`);
  certificates.addIdentityCertificateListener(identity);
  certificates.addCaCertificateListener(authority);
  t.same(told, [], 'not while it is being added');
  await queue.complete(clock.sleep(30_000));
  t.same(told.splice(0), ['identity true', 'authority true']);

  copyFileSync(file('next.key'), file('used.key'));
  await queue.complete(clock.sleep(30_000));
  t.same(told, []);
  copyFileSync(file('next.pem'), file('used.pem'));
  await queue.complete(clock.sleep(30_000));
  t.same(told.splice(0), ['identity true', 'authority true']);

  certificates.removeIdentityCertificateListener(identity);
  certificates.removeCaCertificateListener(authority);
  writeFileSync(file('used.pem'), '');
  await queue.complete(clock.sleep(30_000));
  certificates.close();
  t.same(told, []);
  t.throws(() => new CertificateFiles(files, { clock, logger: silentLogger, settings: 'someSetting' }), {
    code: 'TLS_BAD_FILES',
    message: /someSetting/,
  });
});
