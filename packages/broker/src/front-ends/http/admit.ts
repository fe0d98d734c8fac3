import { type TopicName, topicNameOf } from '@daybook/proto';
import type { FastifyRequest } from 'fastify';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity, Rule, Target } from '../../common/contract/gate.ts';
import { credentialsOf } from '../shared/credentials.ts';
import { Refused } from '../shared/error-mapping.ts';
import { lookupRule } from '../shared/lookups.ts';
import { domainOf } from './call.ts';

/** Where Pulsar answers 401 to somebody it knows, and 403 elsewhere. */
const refusedWith401: ReadonlySet<Rule> = new Set(['superuser', 'topic admin', 'topic user', 'producer', 'consumer']);

/** Finds out who calls, and whether they may. Paths without a route tell strangers nothing. */
export async function admit(request: FastifyRequest, gate: Pick<BrokerGate, 'identify' | 'check'>): Promise<void> {
  const { rule = 'known', isLookup, isClientUse = isLookup, isReader } = request.routeOptions.config;
  if (rule === 'anybody') return;
  const identity = await gate.identify(credentialsOf(request.raw));
  request.identity = identity;
  try {
    await gate.check(isLookup ? lookupRule(targetOf(request).topic as TopicName) : rule, identity, () => ({
      ...targetOf(request),
      isClientUse,
      isReader,
    }));
  } catch (error) {
    // A user's client takes 401 for a token to replace.
    throw identity.user === undefined ? asPulsarRefuses(error, rule) : error;
  }
}

/** For the part of a route that only superusers may use. */
export async function requireSuperuser(gate: Pick<BrokerGate, 'check'>, identity: Identity): Promise<void> {
  await gate.check('superuser', identity, () => ({})).catch((error: unknown) => Promise.reject(asPulsarRefuses(error, 'superuser')));
}

/** For the part of a route that changes another topic. */
export async function requireTopicAdmin(gate: Pick<BrokerGate, 'check'>, identity: Identity, topic: TopicName): Promise<void> {
  const target = { tenant: topic.tenant, namespaceName: topic.namespaceName, topic };
  await gate.check('topic admin', identity, () => target).catch((error: unknown) => Promise.reject(asPulsarRefuses(error, 'topic admin')));
}

function asPulsarRefuses(error: unknown, rule: Rule): unknown {
  return authErrors.FORBIDDEN.is(error) && refusedWith401.has(rule) ? new Refused(401, error.message, error.code) : error;
}

/** What a route's path names. */
function targetOf({ params, originalUrl }: FastifyRequest): Target {
  const { tenant, namespace, topic, subscription, domain = domainOf(originalUrl) } = params as Readonly<Record<string, string | undefined>>;
  if (tenant === undefined || namespace === undefined) return { tenant };
  const namespaceName = `${tenant}/${namespace}`;
  if (topic === undefined) return { tenant, namespaceName };
  return { tenant, namespaceName, topic: topicNameOf(domain, tenant, namespace, topic), subscription };
}
