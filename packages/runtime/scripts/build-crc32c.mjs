// Assembles the WebAssembly module behind src/bytes/crc32c.ts and writes it to src/bytes/crc32c-module.ts (`--print`: to standard output).
// No compiler is needed: the module is four functions, put together here instruction by instruction.
//
//   crc(state: i32, at: i32, length: i32) -> i32     the CRC register over memory[at, at + length), "slicing by 16"
//   foldBits(unused: i32, at: i32, length: i32)      divides `length` bytes from `at` by the polynomial, and adds the remainder to the next 32
//   fold(shift: i32, at: i32, length: i32)           for each byte from `at`: memory[at + shift] ^= memory[at + tap], for all taps
//   move(shift: i32, at: i32, length: i32)           for each byte from `at`: memory[at + shift] = memory[at], and memory[at] = 0
//
// The module has two variants, because `fold` and `move` are faster on processors with SIMD.
// Memory: 16 tables of 256 32-bit words from 0 (filled in by src/bytes/crc32c.ts), data from 64 KiB on.
// biome-ignore lint/style/noRestrictedImports: a build script, not part of the package.
import { writeFileSync } from 'node:fs';
import { argv, stdout } from 'node:process';

const [i32, i64, v128] = [0x7f, 0x7e, 0x7b];
const voidBlock = 0x40;
const op = {
  block: 0x02,
  loop: 0x03,
  end: 0x0b,
  br: 0x0c,
  brIf: 0x0d,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  load: 0x28,
  load64: 0x29,
  load8u: 0x2d,
  store64: 0x37,
  constant: 0x41,
  constant64: 0x42,
  eq: 0x46,
  add: 0x6a,
  and: 0x71,
  xor: 0x73,
  shl: 0x74,
  shrU: 0x76,
  xor64: 0x85,
  shl64: 0x86,
  shrU64: 0x88,
};

function unsigned(value) {
  const out = [];
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) out.push((rest & 0x7f) | 0x80);
  return [...out, rest];
}

function signed(value) {
  const out = [];
  let rest = value;
  for (;;) {
    const byte = rest & 0x7f;
    rest >>= 7;
    if ((rest === 0 && (byte & 0x40) === 0) || (rest === -1 && (byte & 0x40) !== 0)) return [...out, byte];
    out.push(byte | 0x80);
  }
}

const get = (local) => [op.localGet, local];
const set = (local) => [op.localSet, local];
const constant = (value) => [op.constant, ...signed(value)];
const load = (offset) => [op.load, 2, ...unsigned(offset)];
const section = (id, body) => [id, ...unsigned(body.length), ...body];
const text = (value) => [...unsigned(value.length), ...Buffer.from(value)];

// Locals: three parameters, then the rest.
const [state, at, length, stop, word0, word1, word2, word3] = [0, 1, 2, 3, 4, 5, 6, 7];

/** The table's word for byte `index` of a word: its address is the byte times 4, so one shift and one mask make it. */
function lookUp(word, index, table) {
  const shift = index === 0 ? [...constant(2), op.shl] : [...constant(8 * index - 2), op.shrU];
  return [...get(word), ...shift, ...constant(0x3fc), op.and, ...load(table * 1024)];
}

function sixteenBytes() {
  const code = [];
  code.push(...get(at), ...load(0), ...get(state), op.xor, ...set(word0));
  for (const [i, word] of [word1, word2, word3].entries()) code.push(...get(at), ...load(4 * (i + 1)), ...set(word));
  // The words that do not wait for the state come first.
  const lookUps = [word3, word2, word1, word0].flatMap((word, i) => [3, 2, 1, 0].map((index) => lookUp(word, index, 4 * i + 3 - index)));
  for (const [i, lookUpCode] of lookUps.entries()) code.push(...lookUpCode, ...(i === 0 ? [] : [op.xor]));
  return [...code, ...set(state)];
}

function oneByte() {
  const index = [...get(at), op.load8u, 0, 0, ...get(state), op.xor, ...constant(2), op.shl, ...constant(0x3fc), op.and];
  return [...index, ...load(0), ...get(state), ...constant(8), op.shrU, op.xor, ...set(state)];
}

/** while (at !== stop) { body; at += step } */
function eachUntilStop(step, body) {
  const isDone = [...get(at), ...get(stop), op.eq, op.brIf, 1];
  return [op.block, voidBlock, op.loop, voidBlock, ...isDone, ...body, ...get(at), ...constant(step), op.add, ...set(at), op.br, 0, op.end, op.end];
}

const code = [
  ...[...get(at), ...get(length), ...constant(-16), op.and, op.add, ...set(stop)],
  ...eachUntilStop(16, sixteenBytes()),
  ...[...get(stop), ...get(length), ...constant(15), op.and, op.add, ...set(stop)],
  ...eachUntilStop(1, oneByte()),
  ...[...get(state), op.end],
];
const functionBody = [...[1, 5, i32], ...code];

/** The sparse polynomial in src/bytes/crc32c.ts: its degree and its lower terms. */
const degree = 209;
const exponents = [0, 14, 39, 54, 144];
const [shift, target] = [state, word0];
const scalar = { bytes: 8, load: [op.load64], store: [op.store64], xor: [op.xor64], zero: [op.constant64, 0] };
const vector = { bytes: 16, load: [0xfd, 0x00], store: [0xfd, 0x0b], xor: [0xfd, 0x51], zero: [0xfd, 0x0c, ...Array(16).fill(0)] };
const loadWord = (kind, local, offset) => [...get(local), ...kind.load, 0, ...unsigned(offset)];
const setStop = [...get(at), ...get(length), op.add, ...set(stop)];

/** x stands for one byte, and a step covers 32. `tap` pushes the word of one term. */
function foldLoop(kind, tap) {
  const foldWord = (offset) => [
    ...get(target),
    ...loadWord(kind, target, offset),
    ...exponents.flatMap((exponent, index) => [...tap(offset, exponent, index), ...kind.xor]),
    ...[...kind.store, 0, offset],
  ];
  const words = Array.from({ length: 32 / kind.bytes }, (_, word) => foldWord(word * kind.bytes)).flat();
  return [...setStop, ...eachUntilStop(32, [...get(at), ...get(shift), op.add, ...set(target), ...words]), op.end];
}

const scalarFoldBody = [...[1, 2, i32], ...foldLoop(scalar, (offset, exponent) => loadWord(scalar, at, offset + exponent))];

/**
 * A load that spans two recent stores stalls the processor, so each tap is shuffled together from
 * two aligned vectors. The earlier one stays in a local.
 */
function vectorFoldBody() {
  const skew = -degree & 15;
  const add = (local, value) => [...get(local), ...constant(value), op.add, ...set(local)];
  const tap = (offset, exponent, index) => [
    ...get(word1 + index),
    ...[...loadWord(vector, at, offset + ((exponent + skew) & ~15) + 16), op.localTee, word1 + index],
    ...[0xfd, 0x0d, ...Array.from({ length: 16 }, (_, lane) => lane + ((exponent + skew) & 15))],
  ];
  return [
    ...[2, 2, i32, exponents.length, v128],
    ...[...add(at, -skew), ...add(shift, skew)],
    ...exponents.flatMap((exponent, index) => [...loadWord(vector, at, (exponent + skew) & ~15), ...set(word1 + index)]),
    ...foldLoop(vector, tap),
  ];
}

/** x stands for one bit. What a word adds to the next four stays in locals. */
function foldBitsBody() {
  const carries = [1, 2, 3, 4].map((ahead) => word0 + ahead);
  const shifted = (shiftOp, bits) => [...get(word0), op.constant64, bits, shiftOp, op.xor64];
  const addedTo = (ahead) =>
    exponents.flatMap((exponent) => {
      const bits = degree - exponent - 64 * ahead;
      if (Math.abs(bits) >= 64) return [];
      return bits >= 0 ? shifted(op.shl64, bits) : shifted(op.shrU64, -bits);
    });
  return [
    ...[2, 1, i32, 5, i64],
    ...setStop,
    ...eachUntilStop(8, [
      ...[...loadWord(scalar, at, 0), ...get(carries[0]), op.xor64, ...set(word0)],
      ...carries.flatMap((carry, index) => [...(index < 3 ? get(carry + 1) : scalar.zero), ...addedTo(index + 1), ...set(carry)]),
    ]),
    ...carries.flatMap((carry, index) => [...get(at), ...loadWord(scalar, at, 8 * index), ...get(carry), op.xor64, op.store64, 0, 8 * index]),
    op.end,
  ];
}

function moveBody(kind) {
  const copy = [...get(at), ...get(shift), op.add, ...loadWord(kind, at, 0), ...kind.store, 0, 0];
  return [...[1, 1, i32], ...setStop, ...eachUntilStop(kind.bytes, [...copy, ...get(at), ...kind.zero, ...kind.store, 0, 0]), op.end];
}

function moduleOf(functions) {
  const names = Object.keys(functions);
  return Buffer.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00],
    ...section(1, [2, 0x60, 3, i32, i32, i32, 1, i32, 0x60, 3, i32, i32, i32, 0]),
    ...section(3, [names.length, ...names.map((name) => (name === 'crc' ? 0 : 1))]),
    // Without a maximum, the memory would reserve gigabytes of address space.
    ...section(5, [1, 1, 2, 2]),
    ...section(7, [names.length + 1, ...text('memory'), 2, 0, ...names.flatMap((name, index) => [...text(name), 0, index])]),
    ...section(10, [names.length, ...Object.values(functions).flatMap((body) => [...unsigned(body.length), ...body])]),
  ]).toString('base64');
}

const functions = { crc: functionBody, foldBits: foldBitsBody(), fold: scalarFoldBody, move: moveBody(scalar) };
const source = `// Made by scripts/build-crc32c.mjs: do not edit.
export const crc32cModule =
  '${moduleOf(functions)}';
export const crc32cVectorModule =
  '${moduleOf({ ...functions, fold: vectorFoldBody(), move: moveBody(vector) })}';
`;
if (argv.includes('--print')) stdout.write(source);
else writeFileSync(new URL('../src/bytes/crc32c-module.ts', import.meta.url), source);
