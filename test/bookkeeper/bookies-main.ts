// node test/bookkeeper/bookies-main.ts [--long]
// Daybook's ledger client, broker and autorecovery on real Apache bookies. Each step builds on the previous ones.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Authority } from '@daybook/broker/front-end/testing';
import { connectApacheBookie } from '@daybook/ledger/apache';
import { readAuditor } from '@daybook/ledger/repair';
import { Departures, isCurrentApacheBookie, type RegisteredBookie } from '@daybook/metadata';
import { bookieId, type LedgerId } from '@daybook/proto';
import { Publisher } from '../chaos/clients.ts';
import { findLosses } from '../chaos/losses.ts';
import type { Member } from '../cluster/member.ts';
import { pause, until } from '../cluster/processes.ts';
import { apacheShell } from './apache.ts';
import { type ApacheBookie, ApacheCluster } from './apache-cluster.ts';
import {
  checkContents,
  checkEmptyLedger,
  checkRecovery,
  checkTailing,
  clock,
  isFullyReplicated,
  openSession,
  quorum,
  type Session,
} from './ledger-checks.ts';

const authority = new Authority({ teardown: (end) => process.once('exit', end) });
const current = { ...authority.sign('member'), ca: readFileSync(authority.file('ca.pem')) };
const cluster = new ApacheCluster(console.log, {
  tlsProvider: 'JDK',
  tlsProviderFactoryClass: 'org.apache.bookkeeper.tls.TLSContextFactory',
  tlsClientAuthentication: true,
  tlsKeyStoreType: 'PEM',
  tlsKeyStore: authority.file('member.key'),
  tlsCertificatePath: authority.file('member.pem'),
  tlsTrustStoreType: 'PEM',
  tlsTrustStore: authority.file('ca.pem'),
});
const topic = 'persistent/public/default/moving';
const ownIds = ['own-1', 'own-2', 'own-3'];
let passed = 0;

async function step<Result>(name: string, run: () => Promise<Result>): Promise<Result> {
  const result = await run();
  console.log(`ok ${++passed} ${name} (at ${Math.round(performance.now() / 1_000)} s)`);
  return result;
}

function daybook(...words: string[]): Promise<void> {
  return cluster.succeed(['daybook', ...words, '--metadata', cluster.metadata]);
}

function addOwnBookie(id: string): Promise<Member> {
  return cluster.addBookie({ name: id, flags: ['--bookie-id', id] });
}

function addAutoRecovery(): Promise<Member> {
  return cluster.addAutoRecovery({ settings: { openLedgerRereplicationGracePeriod: 1000, rwRereplicateBackoffMs: 200 } });
}

async function setReadOnly(readOnly: boolean): Promise<void> {
  for (const { httpPort } of cluster.apacheBookies) {
    const request = { method: 'PUT', body: JSON.stringify({ readOnly }), signal: AbortSignal.timeout(30_000) };
    assert.equal((await fetch(`http://127.0.0.1:${httpPort}/api/v1/bookie/state/readonly`, request)).status, 200);
  }
}

async function drain({ ledgers }: Session, ids: readonly string[]): Promise<void> {
  await Promise.all(ids.map((id) => daybook('bookie', 'leave', id)));
  for await (const ledgerId of ledgers.list()) {
    const named = (await ledgers.metadata(ledgerId)).segments.flatMap(({ ensemble }) => ensemble);
    assert.ok(!named.some((id) => ids.includes(id)), `ledger ${ledgerId} is on ${named}`);
  }
}

async function untilRepaired(session: Session, ledgerId: LedgerId): Promise<void> {
  await until('the ledger is repaired', 120_000, () => pause(500).then(() => isFullyReplicated(session, ledgerId)));
}

async function refusals({ registry }: Session): Promise<void> {
  await step('an untrusted certificate is refused, with the reason', async () => {
    const reasons: string[] = [];
    const options = { clock, isCurrent: async () => true, certificates: { current: { ...current, ca: undefined } } };
    const { service } = connectApacheBookie(registry.list()[0] as RegisteredBookie, {
      ...options,
      onRefused: ({ message }) => reasons.push(message),
    });
    assert.equal((await service.info()).code, 'UNAVAILABLE');
    assert.match(reasons.join(), /TLS connection .* certificate/);
  });
  await step('a broker without its bookkeeperMetadataServiceUri does not start', () =>
    assert.rejects(
      cluster.succeed(['daybook', 'broker', '-m', `${cluster.metadata}/brokers`, '--port', '0']),
      /correct bookkeeperMetadataServiceUri/,
    ),
  );
  await step("the largest message fits in Apache's frame, and a larger one is refused", async () => {
    for (const [payloadBytes, isStored] of [
      [5_176_321, false],
      [5_176_320, true],
    ] as const) {
      const publisher = new Publisher(cluster.socketUrls(`producer/${topic}-large`), 0, { payloadBytes, unansweredMax: 1, pauseMs: 5_000 });
      await until('a receipt', 30_000, () => publisher.errors.length + publisher.published.length > 0);
      publisher.stop();
      assert.equal(publisher.published.length > 0, isStored, publisher.errors.join());
    }
  });
}

async function migration(session: Session, striped: LedgerId): Promise<void> {
  const apacheIds = cluster.apacheBookies.map(({ server }) => server.name);
  await cluster.call('PUT', `${topic}/subscription/keep`, '"earliest"');
  const publisher = new Publisher(cluster.socketUrls(`producer/${topic}`), 0, { unansweredMax: 4, pauseMs: 40 });
  const own = await cluster.startAll([...ownIds.map(addOwnBookie), addAutoRecovery()]);
  await until('six bookies', 30_000, () => session.registry.list().length === 6);
  await step('one ensemble mixes both kinds', async () => session.ledgers.delete(await checkRecovery(session, { ensembleSize: 6 })));
  await step('a writable Apache bookie cannot leave, and the reason is reported', async () => {
    const departures = new Departures(session.store, clock);
    const id = bookieId(String(apacheIds[0]));
    await departures.begin(id, 'operator');
    await until('the reason', 30_000, async () => /still writable/.test((await departures.read(id))?.progress?.heldUpBy ?? ''));
  });
  await step("all ledgers move to Daybook's bookies", async () => {
    await setReadOnly(true);
    await drain(session, apacheIds);
    await checkContents(session, striped);
  });
  const neverOnApache = await checkRecovery(session);
  await step("all ledgers move back to Apache's bookies", async () => {
    await Promise.all(apacheIds.map((id) => daybook('bookie', 'stay', id)));
    await setReadOnly(false);
    await drain(session, ownIds);
    await Promise.all(own.map((server) => server.stop()));
    await checkContents(session, striped);
    assert.ok(await isFullyReplicated(session, neverOnApache));
  });
  await step('a producer saw no error and lost nothing during both moves', async () => {
    const movedMs = performance.now();
    await until('more receipts', 30_000, () => publisher.countSince(movedMs) > 0);
    assert.deepEqual([...publisher.errors, ...publisher.disconnects], []);
    publisher.stop();
    const readerUrl = String(cluster.socketUrls(`reader/${topic}?messageId=earliest`)[0]);
    assert.deepEqual(await findLosses(publisher.published, readerUrl), []);
  });
}

async function repairs(session: Session): Promise<void> {
  const { server, options } = cluster.apacheBookies[0] as ApacheBookie;
  const ledgerId = await checkRecovery(session);
  const before = session.registry.get(bookieId(server.name)) as RegisteredBookie;
  const own = await addAutoRecovery();
  await own.start();
  await step('a restarted Apache bookie gets the entries that it missed', async () => {
    const writer = await session.ledgers.create(quorum);
    await writer.append(Buffer.from('before'));
    await server.kill9();
    await writer.append(Buffer.from('missed'));
    await writer.close();
    await server.start();
    assert.ok(await isCurrentApacheBookie(session.store, before));
    await untilRepaired(session, writer.ledgerId);
  });
  await step('a formatted Apache bookie is a new incarnation, and is refilled', async () => {
    // Apache's bookie sometimes has to be killed.
    await server.stop(30_000).catch(() => undefined);
    await apacheShell(options, 'bookieformat', '-nonInteractive', '-force', '-deleteCookie');
    await server.start();
    assert.ok(!(await isCurrentApacheBookie(session.store, before)));
    await untilRepaired(session, ledgerId);
  });
  await step("a lost bookie is replaced while Apache's autorecovery runs too", async () => {
    const [theirs] = await cluster.startAll([cluster.addApacheAutoRecovery(), addOwnBookie('spare')]);
    await server.kill9();
    await untilRepaired(session, ledgerId);
    await checkContents(session, ledgerId);
    await own.stop();
    await until("Apache's auditor takes over", 30_000, async () => (await readAuditor(session.store)) === theirs?.name);
  });
}

let failed = 0;
try {
  await step('a broker starts on an Apache cluster', () => cluster.start(1));
  const session = await openSession(cluster.metadata, { current });
  const striped = await step('a striped ledger is written, fenced and read over mutual TLS', () => checkRecovery(session, { writeQuorumSize: 2 }));
  await step('an empty ledger is fenced', () => checkEmptyLedger(session));
  await step('long poll, explicit LAC and force', () => checkTailing(session));
  await refusals(session);
  await step("the broker's ledgers carry its cluster's owner id", async () => {
    const owners = new Set<string>();
    for await (const id of session.ledgers.list()) {
      const { customMetadata } = await session.ledgers.metadata(id);
      if (customMetadata.has('application')) owners.add(new TextDecoder().decode(customMetadata.get('daybook/owner')));
    }
    assert.deepEqual([...owners], [String((await session.store.get('/brokers/daybook/ledger-owner-id'))?.value)]);
  });
  await migration(session, striped);
  if (process.argv.includes('--long')) await repairs(session);
} catch (error) {
  failed++;
  console.log(cluster.brokers[0]?.output.slice(-4_000), `\nFAILED step ${passed + 1}`, error);
} finally {
  await cluster.end();
}
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed);
