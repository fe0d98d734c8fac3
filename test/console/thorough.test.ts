import t from 'tap';
import { testChanges } from './changes.ts';
import { testLogicalTypes } from './logical-types.ts';
import { testNavigation } from './navigation.ts';
import { testPolicyForms } from './policy-forms.ts';
import { runParts } from './run-parts.ts';
import { testSilence } from './silence.ts';

// The first part needs a healthy cluster.
runParts(t, 'the console claims only what it knows', [testSilence, testChanges, testNavigation, testLogicalTypes, testPolicyForms]);
