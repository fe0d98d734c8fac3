import { withoutChromium } from '@daybook/runtime/testing';
import type { Test } from 'tap';
import { launchBrowser } from './browser.ts';
import { Stage } from './stage.ts';

const timeout = 900_000;

/** The parts share one browser and one broker, because starting those takes longer than most tests. */
export function runParts(root: Test, name: string, parts: readonly ((t: Test, stage: Stage) => Promise<void>)[]): void {
  root.setTimeout(timeout);
  void root.test(name, { skip: withoutChromium, timeout }, async (t) => {
    const browser = await launchBrowser(t);
    const offload = { managedLedgerOffloadDriver: 'filesystem', fileSystemURI: t.testdir(), managedLedgerOffloadDeletionLagMs: 0 } as const;
    const stage = await Stage.open(t, await browser.newPage(), { config: { ...offload, brokerDeleteInactiveTopicsFrequencySeconds: 1 } });
    for (const part of parts) await t.test(part.name, { timeout }, (t) => part(t, stage));
  });
}
