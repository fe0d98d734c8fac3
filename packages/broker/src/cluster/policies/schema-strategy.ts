import type { SchemaStrategy } from '../../common/contract/schemas.ts';
import type { Policies } from './namespace-policies.ts';
import { resolvedPolicies } from './topic-policies.ts';

/** How schemas may change where nobody says it. */
const unsaid: SchemaStrategy = 'FULL';

/** What the older of two policies calls them. */
const olderWords: Readonly<Record<string, SchemaStrategy>> = {
  AutoUpdateDisabled: 'ALWAYS_INCOMPATIBLE',
  Backward: 'BACKWARD',
  Forward: 'FORWARD',
  Full: 'FULL',
  AlwaysCompatible: 'ALWAYS_COMPATIBLE',
  BackwardTransitive: 'BACKWARD_TRANSITIVE',
  ForwardTransitive: 'FORWARD_TRANSITIVE',
  FullTransitive: 'FULL_TRANSITIVE',
};

/** How the schema of a topic may change, by its own policies and those of its namespace. */
export function schemaStrategy(topic: Readonly<Policies>, namespace: Readonly<Policies>): SchemaStrategy {
  const words = [resolvedPolicies(topic).schema_compatibility_strategy, namespace.schema_compatibility_strategy];
  const said = words.find((word) => word !== undefined && word !== 'UNDEFINED') as SchemaStrategy | undefined;
  return said ?? olderWords[String(namespace.schema_auto_update_compatibility_strategy)] ?? unsaid;
}
