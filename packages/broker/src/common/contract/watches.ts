import type { Watch } from '@daybook/metadata';

/** One watch that stops several. */
export function allOf(watches: readonly Watch[]): Watch {
  return {
    stop: () => {
      for (const watch of watches) watch.stop();
    },
  };
}
