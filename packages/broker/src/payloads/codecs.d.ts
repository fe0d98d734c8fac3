declare module 'lz4js' {
  export function decompressBlock(source: Uint8Array, target: Uint8Array, sourceStart: number, sourceLength: number, targetStart: number): number;
}

declare module 'snappyjs' {
  export function uncompress(compressed: Buffer, lengthMax: number): Buffer;
}
