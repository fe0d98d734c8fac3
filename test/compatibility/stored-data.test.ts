import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, topicPath } from '@daybook/client';
import t from 'tap';
import { currentRoot, fixtures, releases, scratchFolder, startStandalone } from './releases.js';
import { type Contents, longName, readSource, replicationBacklog } from './sample-data.js';

for (const release of releases) {
  t.test(`a data folder of ${release} → returns what that release returned, and stays usable`, async (t) => {
    const data = scratchFolder();
    execFileSync('tar', ['-xzf', join(fixtures, `${release}.tar.gz`), '-C', data]);
    const { responses, sources, replicationBacklog: backlog } = JSON.parse(readFileSync(join(fixtures, `${release}.json`), 'utf8')) as Contents;
    const { url, program } = await startStandalone(currentRoot, data);
    const client = new Client(url);
    t.teardown(() => client.close().then(() => program.kill9()));
    for (const [path, response] of Object.entries(responses)) t.strictSame(await client.admin.get(path), response, path.slice(0, 80));
    t.equal(await replicationBacklog(client, responses), backlog, 'the replication backlog');
    const compare = async (source) => {
      // A Shared subscription reads the segments of a scalable topic in any order.
      const ordered = (messages) => (source.topic.startsWith('topic://') ? [...messages].sort() : messages);
      t.same(ordered(await readSource(client, source, 300)), ordered(source.messages), source.topic.slice(0, 80));
    };
    await Promise.all(sources.map(compare));

    for (const path of ['namespaces/shop/', 'persistent/shop/eu/', 'persistent/shop/eu/orders/subscription/']) {
      await t.rejects(client.admin.put(`${path}new${longName}`), { status: 412, message: /1024 bytes/ }, `a new long name in ${path}`);
    }
    await t.rejects(client.producer(`new${longName}`).ready(), { status: 400, message: /1024 bytes/ });
    await t.rejects(client.consumer('shop/eu/orders', `new${longName}`).ready(), { status: 400, message: /1024 bytes/ });
    await t.rejects(client.admin.put(`persistent/shop/eu/${'!'.repeat(6_000)}`), { status: 412, message: /bytes/ });

    // A segment takes messages only through its topic.
    for (const topic of new Set(sources.map((source) => source.topic).filter((name) => !name.includes('/events-partition-')))) {
      const sending = client.producer(topic).send('after the upgrade');
      await (topic.endsWith('/ended') ? t.rejects(sending, /terminated/i) : t.resolves(sending));
      if (topic.includes(longName)) await t.resolves(client.admin.delete(`${topicPath(topic)}?force=true`));
    }
  });
}
