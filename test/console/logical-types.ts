import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

interface Case {
  readonly type: Readonly<Record<string, unknown>>;
  /** As JSON. It is shown as it was entered. */
  readonly value: string;
  /** Its binary encoding, by the specification. */
  readonly hex: string;
  readonly refused: readonly string[];
}

const uuid = '123e4567-e89b-12d3-a456-426614174000';
const decimal = { value: '"12.50"', refused: ['"12.505"', '"12345.00"', '"twelve"'] };
const timestamps = ['', 'local-'].flatMap((kind) => ['millis', 'micros', 'nanos'].map((unit) => `${kind}timestamp-${unit}`));

/** The section "Logical Types" of the Avro specification 1.12, with each underlying type. */
const cases: readonly Case[] = [
  { type: { logicalType: 'decimal', type: 'bytes', precision: 6, scale: 2 }, hex: '0404e2', ...decimal },
  { type: { logicalType: 'decimal', type: 'fixed', name: 'Price', size: 4, precision: 6, scale: 2 }, hex: '000004e2', ...decimal },
  { type: { logicalType: 'big-decimal', type: 'bytes' }, value: '"12.50"', hex: '080404e204', refused: ['"twelve"'] },
  { type: { logicalType: 'uuid', type: 'string' }, value: `"${uuid}"`, hex: `48${Buffer.from(uuid).toString('hex')}`, refused: ['"nope"'] },
  {
    type: { logicalType: 'uuid', type: 'fixed', name: 'Id', size: 16 },
    value: `"${uuid}"`,
    hex: uuid.replaceAll('-', ''),
    refused: ['"0123456789abcdef"'],
  },
  { type: { logicalType: 'date', type: 'int' }, value: '-1', hex: '01', refused: ['"2026-01-01"', '2147483648'] },
  { type: { logicalType: 'time-millis', type: 'int' }, value: '64', hex: '8001', refused: ['86400000', '-1'] },
  { type: { logicalType: 'time-micros', type: 'long' }, value: '64', hex: '8001', refused: ['86400000000', '-1'] },
  ...timestamps.map((logicalType) => ({
    type: { logicalType, type: 'long' },
    value: '9223372036854775807',
    hex: 'feffffffffffffffff01',
    refused: ['9223372036854775808', '1.5'],
  })),
  {
    type: { logicalType: 'duration', type: 'fixed', name: 'Span', size: 12 },
    value: '{"months":1,"days":2,"milliseconds":3}',
    hex: '010000000200000003000000',
    refused: ['"twelve bytes"', '{"months":-1,"days":2,"milliseconds":3}'],
  },
  { type: { type: 'float' }, value: '0.5', hex: '0000003f', refused: ['1e60'] },
];

/** Each value is stored as it was meant, or refused. */
export async function testLogicalTypes(t: Test, stage: Stage): Promise<void> {
  const payload = stage.dialog.locator('[name=payload]');
  const begin = async (topic: string, schema: object): Promise<void> => {
    await stage.subscribe(topic, 's');
    await stage.call('POST', `schemas/public/default/${topic}/schema`, schema);
    await stage.openTopic(topic, 'messages');
    await stage.press('Publish');
  };

  await t.test('every logical type of Avro → its value, or a refusal that names the field', async (t) => {
    const fields = cases.map(({ type }, index) => ({ name: `f${index}`, type }));
    const textWith = (at?: number, other?: string): string =>
      `{${cases.map(({ value }, index) => `"f${index}":${index === at ? other : value}`).join()}}`;
    await begin('logical', { type: 'AVRO', schema: JSON.stringify({ type: 'record', name: 'All', fields }) });
    for (const [index, { refused }] of cases.entries()) {
      for (const value of refused) {
        await payload.fill(textWith(index, value));
        await Promise.all([stage.page.waitForResponse('**/topics/**'), stage.submit(`value.f${index} must be`)]);
      }
    }
    t.equal(await stage.unconsumed('logical'), 0);
    await payload.fill(textWith());
    await stage.submit('Stored as');
    const { messages } = await stage.call<{ messages: { payload: string }[] }>('POST', `${pathOf('logical')}/scan`, {});
    t.same(
      messages.map((message) => Buffer.from(message.payload, 'base64').toString('hex')),
      [cases.map(({ hex }) => hex).join('')],
    );
    await stage.page.locator('.preview').click();
    t.equal((await stage.page.getByLabel('Payload').textContent())?.replace(/\s/g, ''), textWith());
  });

  await t.test('a fraction in an INT32 → the refusal says what is expected', async (t) => {
    await begin('whole', { type: 'INT32', schema: '' });
    await payload.fill('4.2');
    await stage.submit('expected a whole number of 32 bits');
    t.equal(await stage.unconsumed('whole'), 0);
  });
}
