import t from 'tap';
import { Passwords } from './passwords.ts';

const md5 = 'a:$apr1$abcdefgh$K9RJ38eueoE3qcz3ofxtv1';
const crypt = 'b:abJnggxhB/yWI';
const read = (text: string) => new Passwords(`data:;base64,${btoa(text)}`);

t.test('a line that could never match a password is refused', async (t) => {
  t.doesNotThrow(() => read(`${md5}\n${crypt}`));
  for (const line of [md5 + md5, md5 + crypt, crypt + md5, `${md5} ${md5}`]) t.throws(() => read(`# users\n${line}`), /line 2 has more than one/);
  for (const line of [md5.slice(0, -1), `${md5}x`]) t.throws(() => read(line), /line 1 is not USER:HASH/);
});
