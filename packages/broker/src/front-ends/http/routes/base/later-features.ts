import { Refused } from '../../../shared/error-mapping.ts';
import { notSupported } from '../../answer.ts';

const noWorker = new Refused(409, 'Functions, sinks and sources are not supported by this version of Daybook');

/**
 * Whole areas of Pulsar's REST API that come later. They are no routes: any path in them is answered so, while a wrong one elsewhere stays 404. 409 is what Pulsar
 * answers without a functions worker, which its tools understand.
 */
const areas: Readonly<Record<string, Refused>> = {
  'admin/v3/packages': notSupported('Packages'),

  'admin/v2/functions': noWorker,
  'admin/v2/worker': noWorker,
  'admin/v2/worker-stats': noWorker,
  'admin/v3/functions': noWorker,
  'admin/v3/sinks': noWorker,
  'admin/v3/sources': noWorker,
};

/** Undefined when the path is in none of these areas. */
export function laterFeature(segments: readonly string[]): Refused | undefined {
  const area = segments.slice(0, 3).join('/');
  return Object.hasOwn(areas, area) ? areas[area] : undefined;
}
