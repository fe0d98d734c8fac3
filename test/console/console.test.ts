// Level: slow
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { testChanges } from './changes.js';
import { testCounts } from './counts.js';
import { testDeletions } from './deletions.js';
import { testLogicalTypes } from './logical-types.js';
import { testNavigation } from './navigation.js';
import { testPolicies } from './policies.js';
import { testPolicyForms } from './policy-forms.js';
import { testSilence } from './silence.js';
import { newPage, Stage } from './stage.js';

const timeout = 600_000;
t.setTimeout(timeout);

// The parts share one browser and one broker, because starting those takes longer than most tests.
t.test('the console claims only what it knows', { skip: withoutChromium, timeout }, async (t) => {
  const offload = { managedLedgerOffloadDriver: 'filesystem', fileSystemURI: t.testdir(), managedLedgerOffloadDeletionLagMs: 0 };
  const stage = await Stage.open(t, await newPage(t), { config: { ...offload, brokerDeleteInactiveTopicsFrequencySeconds: 1 } });
  // The first part needs a healthy cluster, and the last one moves the broker's time.
  for (const part of [testSilence, testPolicyForms, testPolicies, testLogicalTypes, testNavigation, testDeletions, testChanges, testCounts])
    await t.test(part.name, { timeout }, async (t) => part(t, stage));
});
