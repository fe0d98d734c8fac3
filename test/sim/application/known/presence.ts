import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

export const presenceFailures: readonly KnownFailure[] = [
  {
    title: 'A user stays present while the browser keeps the page that it has left',
    check: 'presence-leaving',
    detail: /back\/forward cache/,
    program: program('plain', [
      step('presence', { name: 'presence1', device: 'web1' }),
      step('presence', { name: 'presence2', device: 'tabAnn1' }),
      step('use-presence', { name: 'presence2', variant: 'navigate' }, 500),
    ]),
  },
];
