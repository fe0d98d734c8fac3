import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import t from 'tap';

for (const name of ['shop', 'jobs', 'chat']) {
  t.test(`npm run example ${name}: starts with nothing around it, says where it is, and ends on Ctrl+C`, async (t) => {
    const { DAYBOOK_URL: _url, ...environment } = process.env;
    const program = fileURLToPath(new URL(`${name}.ts`, import.meta.url));
    const child = spawn(process.execPath, [program], { env: { ...environment, PORT: '0' }, stdio: ['ignore', 'pipe', 'inherit'] });
    t.teardown(() => child.kill('SIGKILL'));
    const ended = once(child, 'exit');
    let url: string | undefined;
    for await (const text of child.stdout.setEncoding('utf8')) {
      url = /http:\/\/127\.0\.0\.1:\d+/.exec(text as string)?.[0];
      if (url !== undefined) break;
    }
    t.type((await fetch(url as string)).status, 'number');
    child.kill('SIGINT');
    const [code, signal] = await ended;
    t.ok(code === 0 || signal === 'SIGINT', `${code} ${signal}`);
  });
}
