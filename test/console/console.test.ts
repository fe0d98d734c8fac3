// Level: slow
import t from 'tap';
import { testCounts } from './counts.js';
import { testDeletions } from './deletions.js';
import { testPolicies } from './policies.js';
import { runParts } from './run-parts.js';

// The last part moves the broker's time.
runParts(t, 'the console shows true policies and counts, and deletes only what it has shown', [testPolicies, testDeletions, testCounts]);
