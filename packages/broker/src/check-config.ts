import { Passwords } from './cluster/auth/passwords.ts';
import { needsTokenKey, tokenKeys } from './cluster/auth/token-keys.ts';
import { checkMetricsSettings, signInSettings } from './common/config/auth-settings.ts';
import type { BrokerConfig } from './common/config/config.ts';
import { authConfigErrors } from './common/contract/auth-errors.ts';
import { brokerLimits } from './limits.ts';
import { offloadDestination } from './open-tier.ts';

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
