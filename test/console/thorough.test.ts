// Level: long
import t from 'tap';
import { testChanges } from './changes.js';
import { testLogicalTypes } from './logical-types.js';
import { testNavigation } from './navigation.js';
import { testPolicyForms } from './policy-forms.js';
import { runParts } from './run-parts.js';
import { testSilence } from './silence.js';

// The first part needs a healthy cluster.
runParts(t, 'the console claims only what it knows', [testSilence, testChanges, testNavigation, testLogicalTypes, testPolicyForms]);
