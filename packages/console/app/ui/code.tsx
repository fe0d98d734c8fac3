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
