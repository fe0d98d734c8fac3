import { authConfigErrors } from './auth/errors.js';
import { tokenKeys } from './auth/token-keys.js';
import type { BrokerConfig } from './config.js';
import { brokerLimits } from './limits.js';

/** Throws for contradictory settings and unusable token keys, without opening a broker. */
export function checkBrokerConfig(config: BrokerConfig): void {
  brokerLimits(config);
  if (!config.authenticationEnabled) return;
  if (config.adminToken !== undefined && config.superUserRoles.length === 0) throw authConfigErrors.NO_SUPERUSER();
  tokenKeys(config, { isNeeded: config.openIDAllowedTokenIssuers.length === 0 });
}
