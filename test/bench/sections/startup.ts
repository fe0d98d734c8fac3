import { mkdirSync, rmSync } from 'node:fs';
import { driverOf, fill } from '../load.ts';
import { alternate, figure, median, type Report, type Run, spread, turnsText } from '../section.ts';

export async function startup(run: Run): Promise<Report> {
  const servers = await run.servers('daybook', 'baseline', 'pulsar', 'nats');
  const total = Math.ceil(20_000 * run.scale);
  const results = await alternate(run, servers, async ({ server, topic }) => {
    await server.process.kill9();
    rmSync(server.folder, { recursive: true });
    mkdirSync(server.folder);
    const emptyMs = await server.launch();
    const driver = driverOf(server, topic);
    await driver.create({ isSubscribed: true });
    await fill(driver, { total });
    await server.process.kill9();
    return { emptyMs, killedMs: await server.launch() };
  });
  const rows = (name: string, field: 'emptyMs' | 'killedMs'): string[][] => {
    const columns = results.map((turns) => turns.map((turn) => turn[field]));
    return [[name, ...columns.map((values) => figure(median(values)))], ...(run.turns > 1 ? [['Spread', ...columns.map(spread)]] : [])];
  };
  return {
    caption: `${turnsText(run)}, killed after ${figure(total)} messages`,
    table: [['Launch to healthy, ms', ...servers.map(({ name }) => name)], ...rows('Empty', 'emptyMs'), ...rows('After `kill -9`', 'killedMs')],
  };
}
