export {
  brokerPolicies,
  brokerSettingNames,
  effectivePolicies,
  type Policy,
  type PolicyLevels,
  policyRows,
  policyTable,
  settingNamesOf,
  wordOfNamespace,
} from './policy-table.js';
