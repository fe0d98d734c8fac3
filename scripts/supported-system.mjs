// Runs before the commands that would fail with an obscure message on Windows or on an older Node.js.
import { requireSupportedSystem } from './steps.mjs';

requireSupportedSystem();
