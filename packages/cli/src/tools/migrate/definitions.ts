import type { LoadStatus } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { ignoring } from '../backup/broker-calls.ts';
import { withBrokerDefaults } from './broker-defaults.ts';
import { discardCopy, isInUse, isOnlyCopy, loadStatusesOf, recordTakeover, wasRemovedAfterCutOver } from './discard.ts';
import { type CopyParts, LogCopy } from './log-copy.ts';
import { noPolicies, PolicyRevisions } from './policy-revisions.ts';
import type { Request } from './record.ts';
import { compareSchemas, copySchemas } from './schemas.ts';
import { logsOf, requestsAtOnceMax, type Selection, wholeName } from './selection.ts';
import { differences, namespaceSettings, Settings, topicSettings } from './settings.ts';
import { pathOf } from './sides.ts';
import { inspectLog } from './source-log.ts';
import { type Step, Survey } from './survey.ts';

type Json = Readonly<Record<string, unknown>>;
/** By topic or partition. */
type Statuses = Map<string, LoadStatus | undefined>;

interface SurveyedTopic {
  readonly topic: string;
  readonly partitions: number;
  /** The partitions on the target; undefined if it lacks the topic. */
  readonly existing: number | undefined;
  readonly revision: string | undefined;
}

const valueText = (value: unknown): string => (value === undefined ? 'nothing' : JSON.stringify(value));
/** The revision of a topic whose source does not tell when its policies change. */
const unknownRevision = 'unknown';

/** Keeps the target's tenants, namespaces, topics and their settings in step with the source's. */
export class Definitions {
  /** By topic or partition. */
  readonly copies = new Map<string, LogCopy>();
  readonly #parts: CopyParts;
  readonly #selection: Selection;
  readonly #overwrites: boolean;
  /** The partitions and policy revision of each topic when it was last applied. */
  readonly #applied = new Map<string, Pick<SurveyedTopic, 'partitions' | 'revision'>>();
  readonly #revisions = new Map<string, PolicyRevisions>();
  #hasSkippedIds = false;

  constructor(parts: CopyParts, selection: Selection, overwrites: boolean) {
    this.#parts = parts;
    this.#selection = selection;
    this.#overwrites = overwrites;
  }

  /** Unless `isThorough`, topics that were seen before are checked only for new partitions and policies. */
  async survey(isThorough: boolean, isClusterMarked: boolean): Promise<Survey> {
    const { source, record } = this.#parts.sides;
    const survey = new Survey();
    for (const [tenant, all] of await this.#selection.namespacesIn(source.calls)) {
      const namespaces = all.filter((name) => name.split('/').length === 2);
      for (const name of all) if (!namespaces.includes(name)) survey.leftOut.push(`${name}: Daybook has no namespaces with a cluster in their name`);
      survey.tenants.set(tenant, namespaces);
      if (isClusterMarked) for (const namespace of namespaces) survey.marked.add(namespace);
      await survey.isolating(tenant, () => this.#surveyTenant(survey, tenant));
    }
    const present = new Set(survey.namespaces);
    const vanished = record.names('namespace').filter((name) => !present.has(name) && this.#selection.touches(name));
    for (const namespace of [...present, ...vanished]) await survey.isolating(namespace, () => this.#surveyNamespace(survey, namespace, isThorough));
    for (const [tenant, namespaces] of survey.tenants) this.#leaveRemovedTenant(survey, tenant, namespaces);
    return survey;
  }

  /** Adds its failures to those of the survey. */
  async apply(survey: Survey): Promise<void> {
    if (!this.#hasSkippedIds) {
      const nextId = [...this.copies.values()].reduce((next, { log }) => Math.max(next, (log?.ledgers.at(-1)?.ledgerId ?? 0) + 1), 0);
      await this.#send(['PUT', 'backup/ledger-ids', nextId])();
      this.#hasSkippedIds = true;
    }
    for (const task of [...survey.deletions, ...survey.tasks]) await survey.run(task);
    await forEachOf(survey.topicTasks, requestsAtOnceMax, (task) => survey.run(task));
  }

  #send([method, path, body]: Request): Step {
    return () => this.#parts.sides.target.calls.json(method, path, body);
  }

  /** Another run may have been first. */
  #create(path: string, body: unknown): Step {
    return () => this.#send(['PUT', path, body])().catch(ignoring(409));
  }

  #bothOf<T = Json>(path: string): Promise<(T | undefined)[]> {
    const { source, target } = this.#parts.sides;
    return Promise.all([source, target].map(({ calls }) => calls.json<T>('GET', path).catch(ignoring(404))));
  }

  /** `target` is undefined for something new. */
  #merge(survey: Survey, [kind, owner]: ['tenant' | 'namespace' | 'topic', string], source: Settings, target: Settings | undefined): Step[] {
    const { record } = this.#parts.sides;
    const steps: Step[] = [];
    const applied = new Set(record.get(kind, owner).applied);
    survey.settingsCount += source.byName.size;
    survey.leftOut.push(...source.leftOut.map((line) => `${owner}: ${line}`));
    for (const { name, request, ...values } of differences(source, target ?? new Settings(), applied, this.#overwrites)) {
      const from = valueText(values.target);
      const to = valueText(values.source);
      if (request === undefined) survey.kept.push(`${owner}: ${name} is ${from} on Daybook, and ${to} on Pulsar`);
      else steps.push(this.#send(request));
      if (request !== undefined && target !== undefined) survey.changed.push(`${owner}: ${name} changes from ${from} to ${to}`);
    }
    // If the run stops in between, both the old and the new values are known to be the source's.
    const before: Step = () =>
      record.update(kind, owner, (part) => ({ ...part, applied: [...new Set([...(part.applied ?? []), ...source.digests])].sort() }));
    return [before, ...steps, () => record.set(kind, owner, { applied: source.digests })];
  }

  async #surveyTenant(survey: Survey, tenant: string): Promise<void> {
    const path = `tenants/${pathOf(tenant)}`;
    await this.#parts.sides.record.refresh('tenant', tenant);
    const [wanted, present] = await this.#bothOf<{ adminRoles?: string[]; allowedClusters?: string[] }>(path);
    const allowedClusters = present?.allowedClusters ?? [this.#parts.sides.target.cluster];
    const settingsOf = ({ adminRoles = [] }: { adminRoles?: string[] } = {}): Settings => {
      const settings = new Settings();
      const set = (roles: string[]): Request => ['POST', path, { adminRoles: roles, allowedClusters }];
      if (adminRoles.length > 0) settings.add('adminRoles', [...adminRoles].sort(), set(adminRoles), set([]));
      return settings;
    };
    const steps = present === undefined ? [this.#create(path, { adminRoles: [], allowedClusters })] : [];
    steps.push(...this.#merge(survey, ['tenant', tenant], settingsOf(wanted), present && settingsOf(present)));
    survey.tasks.push({ owner: tenant, steps });
    if (present === undefined && this.#staysRemoved('tenant', tenant)) survey.removed.add(tenant);
  }

  /** For something that the target lacks. */
  #staysRemoved(kind: 'tenant' | 'namespace' | 'topic', name: string): boolean {
    return !this.#overwrites && this.#parts.sides.record.get(kind, name).isHandedOver === true;
  }

  async #topicStaysRemoved({ topic, partitions, existing }: SurveyedTopic, statuses: Statuses): Promise<boolean> {
    if (existing === undefined && this.#staysRemoved('topic', topic)) return true;
    return !this.#overwrites && wasRemovedAfterCutOver(this.#parts.sides, logsOf(topic, partitions), statuses);
  }

  /** A deleted tenant is created again only for a namespace that is. */
  #leaveRemovedTenant(survey: Survey, tenant: string, namespaces: readonly string[]): void {
    if (!survey.removed.delete(tenant) || !namespaces.every((namespace) => survey.removed.has(namespace))) return;
    const index = survey.tasks.findIndex(({ owner }) => owner === tenant);
    survey.tasks.splice(index, 1);
    this.#leaveRemoved(survey, tenant);
  }

  async #surveyNamespace(survey: Survey, namespace: string, isThorough: boolean): Promise<void> {
    const { sides } = this.#parts;
    const [wanted, present] = await this.#bothOf(`namespaces/${pathOf(namespace)}`);
    const { topics, strays } = await this.#selection.topicsIn(sides.source.calls, namespace);
    const { topics: existing } = await this.#selection.topicsIn(sides.target.calls, namespace);
    // After the listing, so that it explains a topic that vanished under the mark of another run.
    const { isCuttingOver, isMarked } = await sides.record.refresh('namespace', namespace);
    if (wanted === undefined ? isMarked : wanted.migrated === true) survey.marked.add(namespace);
    for (const [name, why] of strays) survey.conflicts.push(`${name} cannot be copied, because ${why}: drain and delete it on Pulsar`);
    for (const [topic, partitions] of existing)
      if (!topics.has(topic) && (isThorough || this.#applied.has(topic)))
        await survey.isolating(topic, () => this.#surveyDeleted(survey, topic, partitions, isCuttingOver || survey.marked.has(namespace)));
    if (wanted === undefined) return;

    const revisions = this.#revisions.getOrInsertComputed(namespace, () => new PolicyRevisions(sides, namespace));
    if (topics.size > 0) await revisions.refresh();
    await forEachOf(topics, requestsAtOnceMax, async ([topic, partitions]) => {
      survey.topics.set(topic, partitions);
      const applied = this.#applied.get(topic);
      const revision = revisions.of(topic);
      if (isThorough || applied?.partitions !== partitions || (revision !== undefined && revision !== applied.revision))
        await survey.isolating(topic, () => this.#surveyTopic(survey, { topic, partitions, existing: existing.get(topic), revision }));
    });
    // After the cut-over, the target's users decide.
    const hasNewTopic = [...topics.keys()].some((topic) => !survey.removed.has(topic));
    if (present === undefined && !hasNewTopic && this.#staysRemoved('namespace', namespace)) return this.#leaveRemoved(survey, namespace);
    const copies = [...this.copies.values()].filter((copy) => copy.namespace === namespace);
    const hasCutOver = copies.length > 0 || [...topics.keys()].some((topic) => survey.removed.has(topic));
    if (!hasCutOver || (present === undefined && hasNewTopic) || copies.some(({ isOpen }) => !isOpen))
      survey.tasks.push({ owner: namespace, steps: await this.#namespaceSteps(survey, namespace, wanted, present) });
  }

  async #namespaceSteps(survey: Survey, namespace: string, wanted: Json, present: Json | undefined): Promise<Step[]> {
    const { source, target } = this.#parts.sides;
    const bundles = { numBundles: (wanted.bundles as Json | undefined)?.numBundles };
    const steps = present === undefined ? [this.#create(`namespaces/${pathOf(namespace)}`, { bundles })] : [];
    if (typeof wanted.resource_group_name === 'string') {
      const group = `resourcegroups/${pathOf(wanted.resource_group_name)}`;
      const [limits, own] = await this.#bothOf(group);
      if (own === undefined) steps.push(this.#create(group, limits ?? {}));
    }
    const settingsOf = (policies: Json, cluster: string): Settings =>
      namespaceSettings(namespace, policies, cluster, (topic) => this.#selection.has(topic) && !survey.removed.has(wholeName(topic)));
    const { policies, leftOut } = withBrokerDefaults({ source, target }, wanted);
    survey.leftOut.push(...leftOut.map((line) => `${namespace}: ${line}`));
    return [
      ...steps,
      ...this.#merge(survey, ['namespace', namespace], settingsOf(policies, source.cluster), present && settingsOf(present, target.cluster)),
    ];
  }

  /** A copy whose original is gone. Pulsar deletes a drained topic during a cut-over, and its clients then need the copy. */
  async #surveyDeleted(survey: Survey, topic: string, partitions: number, isCuttingOver: boolean): Promise<void> {
    const { sides } = this.#parts;
    const statuses = await loadStatusesOf(sides, topic, partitions);
    // A topic with an open partition is finished like any other.
    if (!isCuttingOver && isOnlyCopy(sides, topic, statuses)) return this.#discard(survey, topic, partitions, 'Pulsar no longer has the topic');
    for (const [log, status] of statuses) {
      if (status?.id !== sides.id || !status.isLoading) continue;
      const copy = this.copies.get(log) ?? new LogCopy(this.#parts, log, status, true);
      copy.isPrepared = true;
      this.copies.set(log, copy);
    }
  }

  #discard(survey: Survey, topic: string, partitions: number, why: string): void {
    survey.changed.push(`${topic}: its unfinished copy is deleted, because ${why}`);
    for (const log of this.copies.keys()) if (wholeName(log) === topic) this.copies.delete(log);
    const forget: Step = async () => this.#applied.delete(topic);
    survey.deletions.push({ owner: topic, steps: [() => discardCopy(this.#parts.sides, topic, partitions), forget] });
  }

  #leaveRemoved(survey: Survey, name: string): void {
    survey.removed.add(name);
    survey.kept.push(`${name}: it was deleted on Daybook after its cut-over, and is not copied again`);
    for (const log of this.copies.keys()) if (wholeName(log) === name) this.copies.delete(log);
  }

  async #surveyTopic(survey: Survey, surveyed: SurveyedTopic): Promise<void> {
    const { topic, partitions, existing } = surveyed;
    const { sides } = this.#parts;
    const { namespaceName } = parseTopicName(topic);
    const isMarked = survey.marked.has(namespaceName);
    this.#applied.delete(topic);
    const statuses = await loadStatusesOf(sides, topic, existing);
    if (await this.#topicStaysRemoved(surveyed, statuses)) return this.#leaveRemoved(survey, topic);
    const copies = logsOf(topic, partitions).map((log) => this.copies.get(log) ?? new LogCopy(this.#parts, log, statuses.get(log), isMarked));
    const isOpen = copies.length > 0 && copies.every((copy) => copy.isOpen);
    const schemas = isOpen ? { missing: [], conflict: undefined } : await compareSchemas(sides, topic);
    const conflicts = [schemas.conflict ?? [], isOpen ? [] : shapeConflict(surveyed)].flat();
    const { own } = await sides.record.refresh('topic', topic);
    const isCuttingOver = isMarked || sides.record.get('namespace', namespaceName).isCuttingOver;
    if (conflicts.length > 0 && own === undefined && !isCuttingOver && isOnlyCopy(sides, topic, statuses))
      return this.#discard(survey, topic, existing as number, 'Pulsar has another topic or schema under that name now');
    for (const [log, status] of statuses) if (status?.id !== sides.id && isInUse(sides, status)) conflicts.push(usageConflict(log, status));
    survey.conflicts.push(...conflicts);
    if (conflicts.length > 0) {
      for (const copy of copies) if (!copy.isPrepared) this.copies.delete(copy.topic);
      return;
    }
    survey.schemasCount += schemas.missing.length;
    const steps = isOpen ? [] : await this.#topicSteps(survey, surveyed, copies, statuses);
    if (schemas.missing.length > 0) steps.push(() => copySchemas(sides, topic));
    for (const copy of copies) if (!isMarked) copy.log ??= await inspectLog(sides.source.calls, copy.topic);
    for (const copy of copies) this.copies.set(copy.topic, copy);
    steps.push(async () => {
      for (const copy of copies) copy.isPrepared = true;
      this.#applied.set(topic, surveyed);
    });
    survey.topicTasks.push({ owner: topic, steps });
  }

  /** Creates the topic on the target, closed to clients, with its settings. */
  async #topicSteps(survey: Survey, surveyed: SurveyedTopic, copies: readonly LogCopy[], statuses: Statuses): Promise<Step[]> {
    const { topic, partitions, existing, revision } = surveyed;
    const { sides } = this.#parts;
    const path = `${topicPath(topic)}/partitions`;
    const growth =
      partitions <= (existing ?? 0) ? [] : [existing === undefined ? this.#create(path, partitions) : this.#send(['POST', path, partitions])];
    if (copies.length === 0) return growth;
    // Release 0.4.0 recorded no takeover.
    const taken = [...statuses.values()].some((status) => status?.id === sides.id) ? undefined : existing;
    const steps = [() => recordTakeover(sides, topic, taken), ...growth, ...copies.map((copy) => () => copy.begin())];
    // Clients are waiting under the mark, so only a known change is worth reading all policies again.
    const isMarked = survey.marked.has(parseTopicName(topic).namespaceName);
    const recorded = sides.record.get('topic', topic).revision;
    const isCurrent = isMarked && existing !== undefined && recorded !== undefined && (revision ?? recorded) === recorded;
    return isCurrent ? steps : [...steps, ...(await this.#mergeTopic(survey, surveyed, isMarked))];
  }

  async #mergeTopic(survey: Survey, { topic, partitions, existing, revision }: SurveyedTopic, isMarked: boolean): Promise<Step[]> {
    const { source, target, record } = this.#parts.sides;
    const hasPolicies = revision !== noPolicies;
    const [first = topic] = logsOf(topic, partitions);
    const listed = (): Promise<string[] | undefined> => source.calls.json<string[]>('GET', `${topicPath(topic)}/subscriptions`).catch(ignoring(404));
    // Under the mark, Pulsar cannot load a topic to list them.
    const recorded = record.get('log', first).subscriptions?.map(({ name }) => name);
    const subscriptions = (hasPolicies && !isMarked ? await listed() : recorded) ?? [];
    const mayDiffer = hasPolicies || this.#overwrites || Boolean(record.get('topic', topic).applied?.length);
    const present = existing === undefined ? undefined : await topicSettings(target, topic, subscriptions, mayDiffer);
    const steps = this.#merge(survey, ['topic', topic], await topicSettings(source, topic, subscriptions, hasPolicies), present);
    return [...steps, () => record.set('topic', topic, { revision: revision ?? unknownRevision })];
  }
}

function shapeConflict({ topic, partitions, existing }: SurveyedTopic): string[] {
  if (existing === undefined || existing === partitions || (existing > 0 && existing < partitions)) return [];
  return [`${topic} has ${existing || 'no'} partitions on Daybook and ${partitions || 'none'} on Pulsar: delete it on Daybook`];
}

function usageConflict(log: string, status: LoadStatus | undefined): string {
  return status?.isLoading
    ? `${log} has an unfinished restore, import or migration from another source on Daybook`
    : `${log} already has messages on Daybook: export them if they are needed, and delete it there`;
}
