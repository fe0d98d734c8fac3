import type { ReactNode } from 'react';
import { prettyJson } from '../../src/pretty-json.ts';
import { Scroll } from './parts.tsx';

const colouredLengthMax = 200_000;

/** Preformatted text, whole. JSON is indented and coloured. */
export function Code({ label, text }: { label: string; text: string }): ReactNode {
  const tokens = text.length <= colouredLengthMax ? prettyJson(text) : undefined;
  return (
    <Scroll label={label}>
      <pre>
        {tokens?.map(({ kind, text: part }, index) =>
          kind === 'plain' ? (
            part
          ) : (
            // biome-ignore lint/suspicious/noArrayIndexKey: tokens never change places.
            <span key={index} className={`json-${kind}`}>
              {part}
            </span>
          ),
        ) ?? text}
      </pre>
    </Scroll>
  );
}

/** Sixteen bytes on a line, as hexadecimal numbers and as letters. */
export function dump(octets: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < octets.length; at += 16) {
    const part = Array.from(octets.subarray(at, at + 16));
    const numbers = part.map((octet) => octet.toString(16).padStart(2, '0')).join(' ');
    const letters = part.map((octet) => (octet >= 0x20 && octet < 0x7f ? String.fromCharCode(octet) : '·')).join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${numbers.padEnd(48)} ${letters}`);
  }
  return lines.join('\n');
}
