import { Passwords } from './cluster/auth/passwords.js';
import { needsTokenKey, tokenKeys } from './cluster/auth/token-keys.js';
import { checkMetricsSettings, signInSettings } from './common/config/auth-settings.js';
import type { BrokerConfig } from './common/config/config.js';
import { authConfigErrors } from './common/contract/auth-errors.js';
import { brokerLimits } from './limits.js';
import { offloadDestination } from './open-tier.js';

/** Throws for contradictory settings and unusable token keys, without opening a broker. */
export function checkBrokerConfig(config: BrokerConfig): void {
  brokerLimits(config);
  offloadDestination(config);
  signInSettings(config);
  if (!config.authenticationEnabled) return;
  checkMetricsSettings(config);
  if (config.adminToken !== undefined && config.superUserRoles.length === 0) throw authConfigErrors.NO_SUPERUSER();
  if (config.basicAuthConf !== undefined) new Passwords(config.basicAuthConf);
  tokenKeys(config, { isNeeded: needsTokenKey(config) });
}
