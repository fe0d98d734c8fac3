import { defineRequestErrors } from '../../common/contract/request-errors.ts';

export const directoryErrors = defineRequestErrors('DIRECTORY', {
  CLUSTER_EXISTS: { status: 409, retry: 'never', text: () => 'Cluster already exists' },
  CLUSTER_NOT_FOUND: { status: 404, retry: 'never', text: () => 'Cluster does not exist' },
  CLUSTER_IN_USE: { status: 412, retry: 'never', text: (by: string) => `Cluster not empty: ${by} uses it` },
  TENANT_EXISTS: { status: 409, retry: 'never', text: () => 'Tenant already exist' },
  TENANT_NOT_FOUND: { status: 404, retry: 'never', text: (name: string) => `Tenant ${name} not found` },
  TENANT_NOT_EMPTY: { status: 409, retry: 'never', text: (name: string) => `The tenant still has active namespaces: delete those of ${name} first` },
  NAMESPACE_EXISTS: { status: 409, retry: 'never', text: () => 'Namespace already exists' },
  NAMESPACE_NOT_FOUND: { status: 404, retry: 'never', text: (missing: 'Namespace' | 'Tenant' = 'Namespace') => `${missing} does not exist` },
  NAMESPACE_NOT_EMPTY: { status: 409, retry: 'never', text: () => 'Cannot delete non empty namespace' },
  BEING_DELETED: { status: 412, retry: 'later', text: (subject: string) => `${subject} is being deleted` },
  TOO_MANY_TENANTS: { status: 412, retry: 'later', text: (max: number) => `Exceed the maximum number of tenants: ${max} (setting maxTenants)` },
  TOO_MANY_NAMESPACES: {
    status: 412,
    retry: 'later',
    text: (tenant: string, max: number) =>
      `Exceed the maximum number of namespace in tenant :${tenant}, which may have ${max} (setting maxNamespacesPerTenant)`,
  },
  CLUSTER_NOT_ALLOWED: {
    status: 403,
    retry: 'never',
    text: (cluster: string, tenant: string) => `Cluster [${cluster}] is not in the list of allowed clusters list for tenant [${tenant}]`,
  },
  POLICY_UNSUPPORTED: {
    status: 405,
    retry: 'never',
    text: (policy: string) => `Setting the namespace policy ${policy} is not supported by this version of Daybook: create the namespace without it`,
  },
  POLICY_MALFORMED: { status: 400, retry: 'never', text: (detail: string) => detail },
  INVALID: { status: 412, retry: 'never', text: (detail: string) => detail },
});
