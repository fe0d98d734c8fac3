// Runs before `npm start`, whose `exec` would fail with an obscure message on Windows.
import { requireSupportedSystem } from './steps.mjs';

requireSupportedSystem();
