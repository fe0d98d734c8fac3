import * as fc from 'fast-check';
import t from 'tap';
import { type FrameListener, FrameReader } from './frame-reader.ts';

/** Says what it hears; not always ready, and not always with memory at hand. */
class Hearer implements FrameListener {
  readonly heard: string[] = [];
  isReady = true;
  hasMemory = true;
  begins(): boolean {
    return this.hasMemory;
  }
  text(message: Buffer): void {
    this.heard.push(`text ${message.toString('latin1')}`);
  }
  binary(message: Buffer): void {
    this.heard.push(`binary ${message.toString('latin1')}`);
  }
  tooLarge({ bytes, end }: { bytes: number; end: Buffer }): void {
    this.heard.push(`too large ${bytes} ${end.toString('latin1').slice(-5)}`);
  }
  pinged(data: Buffer): void {
    this.heard.push(`ping ${data.toString('latin1')}`);
  }
  ponged(data: Buffer): void {
    this.heard.push(`pong ${data.toString('latin1')}`);
  }
  closes(code: number | undefined, reason: string): void {
    this.heard.push(`close ${code} ${reason}`);
  }
}

/** A frame as clients send it. */
function frame(first: number, data: string | Buffer, key = 0x0a1b2c3d): Buffer {
  const payload = Buffer.from(data);
  const { length } = payload;
  const head = Buffer.alloc(length < 126 ? 6 : length < 65_536 ? 8 : 14);
  head[0] = first;
  head[1] = 0x80 | (length < 126 ? length : length < 65_536 ? 126 : 127);
  if (head.length === 8) head.writeUInt16BE(length, 2);
  if (head.length === 14) head.writeBigUInt64BE(BigInt(length), 2);
  head.writeUInt32BE(key, head.length - 4);
  for (let i = 0; i < length; i++) (payload[i] as number) ^= head[head.length - 4 + (i & 3)] as number;
  return Buffer.concat([head, payload]);
}

const bytesMax = 100_000;

const message = fc.oneof(
  { weight: 5, arbitrary: fc.integer({ min: 0, max: 300 }) },
  { weight: 1, arbitrary: fc.integer({ min: 0, max: bytesMax + 20_000 }) },
);
const part = fc.record({
  kind: fc.constantFrom('text', 'text', 'text', 'binary', 'ping', 'pong'),
  bytes: message,
  /** Where the message is cut into frames, in thousandths; between them a ping. */
  cuts: fc.oneof({ weight: 3, arbitrary: fc.constant<number[]>([]) }, { weight: 1, arbitrary: fc.array(fc.nat(1000), { maxLength: 4 }) }),
  key: fc.integer({ min: 0, max: 0xffff_fff0 }),
});

function framesOf(
  { kind, bytes, cuts, key }: typeof part extends fc.Arbitrary<infer T> ? T : never,
  number: number,
): { wire: Buffer[]; heard: string[] } {
  if (kind === 'ping') return { wire: [frame(0x89, `${number}`, key)], heard: [`ping ${number}`] };
  if (kind === 'pong') return { wire: [frame(0x8a, `${number}`, key)], heard: [`pong ${number}`] };
  const text = `${number}:`.padEnd(bytes, `${number}abcdefg`);
  const opcode = kind === 'text' ? 1 : 2;
  const ends = [...cuts.map((cut) => Math.floor((cut * text.length) / 1000)).sort((a, b) => a - b), text.length];
  const wire: Buffer[] = [];
  const heard: string[] = [];
  ends.forEach((end, i) => {
    wire.push(frame((i === ends.length - 1 ? 0x80 : 0) | (i === 0 ? opcode : 0), text.slice(ends[i - 1] ?? 0, end), key + i));
    if (i === ends.length - 1) return;
    wire.push(frame(0x89, 'between'));
    heard.push('ping between');
  });
  if (text.length > bytesMax) heard.push(`too large ${text.length} ${text.slice(-5)}`);
  else heard.push(`${kind} ${text}`);
  return { wire, heard };
}

t.test('frame reader: any messages in any pieces, read with any pauses → each once, in order', async () => {
  await fc.assert(
    fc.property(
      fc.array(part, { maxLength: 12 }),
      fc.array(fc.integer({ min: 1, max: 70_000 }), { minLength: 1, maxLength: 8 }),
      fc.nat(3),
      (parts, pieces, pause) => {
        const frames = parts.map(framesOf);
        const wire = Buffer.concat([Buffer.alloc(pause), ...frames.flatMap((one) => one.wire)]).subarray(pause);
        const hearer = new Hearer();
        const reader = new FrameReader(hearer, bytesMax);
        for (let at = 0, i = 0; at < wire.length; i++) {
          const piece = pieces[i % pieces.length] as number;
          if (pause > 0) {
            hearer.isReady = i % 3 !== 0;
            hearer.hasMemory = i % 4 !== 0;
          }
          const chunk = Buffer.from(wire.subarray(at, at + piece));
          reader.push(chunk);
          chunk.fill(0xee);
          at += piece;
        }
        hearer.isReady = true;
        hearer.hasMemory = true;
        reader.read();
        const heard = frames.flatMap((one) => one.heard);
        if (hearer.heard.join('\n') !== heard.join('\n')) {
          throw new Error(`${hearer.heard.map((one) => one.slice(0, 40))}, not ${heard.map((one) => one.slice(0, 40))}`);
        }
      },
    ),
    { numRuns: 300 },
  );
});

t.test('frame reader: what breaks the protocol → the code to close with, and nothing more is read', async (t) => {
  const cases: [Buffer, RegExp][] = [
    [frame(0x91, 'x'), /^close 1002 .*reserved/],
    [frame(0xc1, 'x'), /^close 1002 .*reserved/],
    [Buffer.from([0x81, 1, 0x78]), /^close 1002 .*masked/],
    [frame(0x83, 'x'), /^close 1002 .*opcode 3/],
    [frame(0x80, 'x'), /^close 1002 .*never began/],
    [Buffer.concat([frame(0x01, 'x'), frame(0x81, 'y')]), /^close 1002 .*inside/],
    [frame(0x09, 'x'), /^close 1002 .*unfragmented/],
    [frame(0x89, 'x'.repeat(126)), /^close 1002 .*125/],
    [frame(0x81, Buffer.from([0x61, 0xff])), /^close 1007 /],
    [Buffer.concat([frame(0x01, Buffer.from([0xc3])), frame(0x80, 'x')]), /^close 1007 /],
    [frame(0x88, ''), /^close undefined $/],
    [frame(0x88, Buffer.from([0x03, 0xe8, 0x68, 0x69])), /^close 1000 $/],
    [frame(0x88, Buffer.from([0x0f, 0xa3])), /^close 4003 $/],
    [frame(0x88, Buffer.from([0x03, 0xed])), /^close 1002 1005/],
    [frame(0x88, 'x'), /^close 1002 /],
  ];
  for (const [bytes, expected] of cases) {
    const hearer = new Hearer();
    const reader = new FrameReader(hearer, bytesMax);
    reader.push(Buffer.concat([frame(0x81, 'before'), bytes, frame(0x81, 'after')]));
    reader.push(frame(0x81, 'after'));
    t.match(hearer.heard, ['text before', expected]);
    t.equal(hearer.heard.length, 2, String(expected));
  }
});

t.test('frames queued behind a hold → every ping is reported once, and the messages are unchanged', async () => {
  const steps = fc.array(fc.record({ bytes: fc.integer({ min: 5, max: 3000 }), isReady: fc.boolean() }), { minLength: 1 });
  const property = fc.property(fc.array(part, { maxLength: 12 }), steps, (parts, plan) => {
    const sent = parts.map(framesOf);
    const wire = Buffer.concat(sent.flatMap((one) => one.wire));
    const hearer = new Hearer();
    const reader = new FrameReader(hearer, bytesMax);
    for (let at = 0, step = 0; at < wire.length; step++) {
      const { bytes, isReady } = plan[step % plan.length] as (typeof plan)[number];
      hearer.isReady = isReady;
      reader[isReady ? 'push' : 'enqueue'](Buffer.from(wire.subarray(at, at + bytes)));
      reader.takePings((data) => hearer.pinged(data));
      at += bytes;
    }
    const expected = sent.flatMap(({ heard }) => heard);
    const agrees = (kind: RegExp): boolean => hearer.heard.filter((one) => kind.test(one)).join() === expected.filter((one) => kind.test(one)).join();
    const wereAnsweredEarly = agrees(/^ping/);
    hearer.isReady = true;
    reader.read();
    return wereAnsweredEarly && agrees(/^ping/) && agrees(/^(text|binary|close)/);
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

t.test('frame reader: a small message in parts does not occupy the buffer of an earlier large one', async (t) => {
  const buffers: ArrayBufferLike[] = [];
  const hearer = Object.assign(new Hearer(), { binary: (message: Buffer) => buffers.push(message.buffer) });
  const reader = new FrameReader(hearer, 1_000_000);
  for (const bytes of [1_000_000, 100, 900_000, 70_000]) {
    const wire = frame(0x82, Buffer.alloc(bytes));
    reader.push(wire.subarray(0, 20));
    reader.push(wire.subarray(20));
  }
  t.same(
    buffers.map((buffer) => buffer === buffers[0]),
    [true, false, true, false],
  );
});
