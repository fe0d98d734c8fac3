import { isDeepStrictEqual } from 'node:util';
import { defaultRetention } from './ageing.ts';
import { deadLetterPolicies } from './deletion-rules.ts';
import { effectivePolicies, type PolicyLevels, policyTable, settingNamesOf, wordOfNamespace } from './policy-table.ts';
import { schemaStrategy } from './schema-strategy.ts';
import { policyScopes, resolvedPolicies } from './topic-policies.ts';

/** What holds for a topic or namespace, and who says so. */
export interface ExplainedPolicy {
  /** Below the path of what was asked about. */
  readonly name: string;
  /** What holds; undefined: nothing. */
  readonly value: unknown;
  /** The highest level that has a word in it. Undefined: nobody has. */
  readonly from: 'topic' | 'namespace' | 'broker' | undefined;
  /** What each level says; undefined: nothing. */
  readonly topic: unknown;
  readonly namespace: unknown;
  readonly broker: unknown;
  /** Only if the topic has a global policy, which its local one overrides. `topic` combines them. */
  readonly scopes?: { readonly local: unknown; readonly global: unknown };
  /** The topic holds dead letters, so it ignores what its namespace and broker say. */
  readonly isExempt?: true;
  /** Settings of the broker that hold when nobody else says anything. */
  readonly settings: readonly string[];
  /** What it may say, in words; undefined: it cannot be set yet. */
  readonly accepts: string | undefined;
  /** The same for each field of an object. */
  readonly parts: object | undefined;
  /** False: it is kept, and nothing follows from it yet. */
  readonly isObeyed: boolean;
  /** Why this cluster does not or cannot obey it. */
  readonly obstacle?: string;
  /** Only superusers may change it. */
  readonly isPlacement: true | undefined;
}

/** Every policy that a topic, or a namespace, has. */
export function explainPolicies(levels: PolicyLevels, level: 'namespace' | 'topic', hasDeadLetters: boolean = false): ExplainedPolicy[] {
  const effective = hasDeadLetters ? deadLetterPolicies(levels) : effectivePolicies(levels);
  const inherited = { ...levels, topic: {} };
  const [offered, taken] = hasDeadLetters ? [effectivePolicies(inherited), deadLetterPolicies(inherited)] : [];
  const ofTopic = resolvedPolicies(levels.topic);
  const { local, global } = policyScopes(levels.topic);
  return policyTable.flatMap((policy) => {
    const name = policy[level];
    if (name === undefined) return [];
    // Some are written into every new namespace. What is so anyway, nobody has decided.
    const word = (value: unknown) =>
      isNothing(value) || (policy.setting === undefined && isDeepStrictEqual(value, policy.default)) ? undefined : value;
    const says = {
      topic: unlessNothing(ofTopic[policy.field]),
      namespace: word(wordOfNamespace(policy, levels.namespace)),
      broker: levels.broker[policy.field] === defaultRetention ? undefined : levels.broker[policy.field],
    };
    const isExempt = !isDeepStrictEqual(unlessNothing(offered?.[policy.field] || undefined), unlessNothing(taken?.[policy.field] || undefined));
    const from = (['topic', 'namespace', 'broker'] as const).find((each) => says[each] !== undefined && (each === 'topic' || !isExempt));
    const isStrategy = policy.field === 'schema_compatibility_strategy';
    const value = isStrategy ? schemaStrategy(levels.topic, levels.namespace) : (effective[policy.field] ?? policy.default);
    const { kind, isObeyed = false, isPlacement } = policy;
    const scopes = isNothing(global[policy.field]) ? {} : { scopes: { local: unlessNothing(local[policy.field]), global: global[policy.field] } };
    return [
      {
        name,
        value,
        from,
        ...says,
        ...scopes,
        ...(isExempt && { isExempt }),
        settings: settingNamesOf(policy),
        accepts: kind?.text,
        parts: kind?.parts,
        isObeyed,
        isPlacement,
      },
    ];
  });
}

function unlessNothing(value: unknown): unknown {
  return isNothing(value) ? undefined : value;
}

/** An empty list and an empty object say nothing either. */
function isNothing(value: unknown): boolean {
  return value === undefined || value === null || (typeof value === 'object' && Object.keys(value).length === 0);
}
