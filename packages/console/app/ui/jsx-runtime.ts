// All of the console's JSX is compiled to these functions (vite.config.ts), so no page can forget to escape a name. Only what is
// displayed changes: links, fields and requests keep the exact name.
import type { ElementType, Key, ReactElement } from 'react';
import * as react from 'react/jsx-runtime';
import { withVisibleControls } from './format.ts';

type Props = Readonly<Record<string, unknown>>;

export const Fragment = react.Fragment;

export function jsx(type: ElementType, props: Props, key?: Key): ReactElement {
  return react.jsx(type, escapedProps(type, props), key);
}

export function jsxs(type: ElementType, props: Props, key?: Key): ReactElement {
  return react.jsxs(type, escapedProps(type, props), key);
}

function escapedProps(type: ElementType, props: Props): Props {
  const { children, title } = props;
  return {
    // An option without a value submits its text.
    ...(type === 'option' && typeof children === 'string' && { value: children }),
    ...props,
    ...(children !== undefined && { children: escaped(children) }),
    ...(title !== undefined && { title: escaped(title) }),
  };
}

function escaped(node: unknown): unknown {
  return typeof node === 'string' ? withVisibleControls(node) : Array.isArray(node) ? node.map(escaped) : node;
}
