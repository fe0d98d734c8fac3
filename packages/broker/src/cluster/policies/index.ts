export {
  brokerSettingNames,
  effectivePolicies,
  type Policy,
  type PolicyLevels,
  policyTable,
  settingNamesOf,
  wordOfNamespace,
} from './policy-table.ts';
