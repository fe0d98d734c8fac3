import { cliErrors } from '../../common/errors.ts';
import { type KubernetesOptions, kubernetesApi } from '../../common/kubernetes-api.ts';
import type { ScalingSettings } from '../../members/scaling-config.ts';
import type { AutoscalerOptions } from './autoscaler.ts';
import { statefulSetScale } from './stateful-set-scale.ts';

/** Undefined if autoscaling is off. Throws if it cannot work. */
export function autoscalerOptions(config: ScalingSettings, kubernetes: KubernetesOptions): AutoscalerOptions | undefined {
  const { bookieScaling: mode, bookieScalingStatefulSet: setName, bookieScalingMin: min, bookieScalingMax: max } = config;
  if (mode === 'off') return undefined;
  if (min > max) throw cliErrors.USAGE(`bookieScalingMin (${min}) is greater than bookieScalingMax (${max})`);
  if (setName === undefined) throw cliErrors.USAGE(`bookieScaling=${mode} needs bookieScalingStatefulSet`);
  const api = kubernetesApi(kubernetes);
  if (api === undefined) throw cliErrors.USAGE(`bookieScaling=${mode} works only in a Kubernetes pod that has a service account token`);
  const policy = {
    min,
    max,
    diskShare: config.bookieScalingDiskPercent / 100,
    writeBytesPerSecond: config.bookieScalingWriteBytesPerSecond,
    lookaheadMs: config.bookieScalingLookaheadSeconds * 1_000,
    downDelayMs: config.bookieScalingDownDelaySeconds * 1_000,
  };
  return { mode, policy, setName, readScale: statefulSetScale(api, setName) };
}
