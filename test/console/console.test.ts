import t from 'tap';
import { testCounts } from './counts.ts';
import { testDeletions } from './deletions.ts';
import { testPolicies } from './policies.ts';
import { runParts } from './run-parts.ts';

// The last part moves the broker's time.
runParts(t, 'the console shows true policies and counts, and deletes only what it has shown', [testPolicies, testDeletions, testCounts]);
