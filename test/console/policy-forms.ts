import { type Policy, policyTable } from '@daybook/broker/policies';
import type { Test } from 'tap';
import { pathOf, type Stage } from './stage.ts';

/* Generated from the table of policies: each choice of each field, and the edges of each number, go through the form. */

type Kind = NonNullable<Policy['kind']>;
type Fields = Record<string, unknown>;

/** Candidates for a value that the table describes in these words. Its own check decides which are valid. */
function samplesOf(accepts: string): unknown[] {
  const words = /\bone of (.+)$/.exec(accepts)?.[1]?.split(', ');
  if (accepts.startsWith('a list')) return words === undefined ? [['standalone']] : [...words.map((word) => [word]), words];
  if (accepts === 'true or false') return [false, true];
  if (accepts === 'a text') return ['123'];
  if (accepts === 'a number') return [2.5];
  if (accepts.includes('whole number')) return [3, 0, -1];
  if (words === undefined) throw new Error(`no samples for "${accepts}"`);
  return words;
}

const quotaSamples = ['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'].map((policy) => ({
  destination_storage: { limitSize: 5000, limitTime: -1, policy },
  message_age: { limitSize: -1, limitTime: 60, policy },
}));

function isValid(kind: Kind, value: unknown): boolean {
  try {
    kind.check(value, 'value');
    return true;
  } catch {
    return false;
  }
}

/** For an object: valid combinations, until each sample of each field has occurred, also with each setting of its flags and choices. */
function valuesOf(kind: Kind, name: string): unknown[] {
  if (name === 'backlogQuotaMap') return quotaSamples;
  if (kind.parts === undefined) return samplesOf(kind.text).filter((value) => isValid(kind, value));
  let all: Fields[] = [{}];
  for (const [part, { accepts, default: unset }] of Object.entries(kind.parts))
    all = all.flatMap((fields) => [...samplesOf(accepts).map((value) => ({ ...fields, [part]: value })), ...(unset === undefined ? [fields] : [])]);
  const parts = Object.keys(kind.parts);
  const traitsOf = (fields: Fields): string[] => [
    ...parts.map((part) => `${part}=${fields[part]}`),
    JSON.stringify(parts.map((part) => (/^(one of|true)/.test(kind.parts?.[part]?.accepts ?? '') ? fields[part] : ''))),
  ];
  const valid = all.filter((fields) => Object.keys(fields).length > 0 && isValid(kind, fields));
  const unseen = new Set(valid.flatMap(traitsOf));
  const gainOf = (fields: Fields): number => traitsOf(fields).filter((trait) => unseen.has(trait)).length;
  const chosen: Fields[] = [];
  while (unseen.size > 0) {
    const best = valid.reduce((most, fields) => (gainOf(fields) > gainOf(most) ? fields : most));
    for (const trait of traitsOf(best)) unseen.delete(trait);
    chosen.push(best);
  }
  return chosen;
}

/** The texts of the form's fields. */
function formOf({ parts }: Kind, value: unknown): Record<string, string[]> {
  const { destination_storage: size, message_age: age } = value as Partial<(typeof quotaSamples)[number]>;
  if (size !== undefined && age !== undefined)
    return { limitSize: [`${size.limitSize}`], destination_storage: [size.policy], limitTime: [`${age.limitTime}`], message_age: [age.policy] };
  if (parts === undefined) return { value: [value].flat().map(String) };
  return Object.fromEntries(Object.keys(parts).map((part) => [part, [String((value as Fields)[part] ?? '')]]));
}

/** Runs in the page, which is many times faster than a round trip for each key. It returns the refusal, if there is one. */
const saveInPage = `async (name, form) => {
  const wait = async (find) => {
    for (const startMs = Date.now(); Date.now() - startMs < 30000; await new Promise((resolve) => setTimeout(resolve, 4))) {
      const found = find();
      if (found) return found;
    }
    throw new Error('timed out: ' + find);
  };
  const row = await wait(() => [...document.querySelectorAll('tr')].find((one) => one.cells[0].textContent === name));
  row.querySelector('button').click();
  const dialog = await wait(() => document.querySelector('.dialog form'));
  for (const [field, texts] of Object.entries(form)) {
    for (const control of dialog.querySelectorAll('[name=' + field + ']')) {
      if (control.type === 'checkbox') control.checked = texts.includes(control.value);
      else control.value = texts.join('\\n');
    }
  }
  const submit = dialog.querySelector('button[type=submit]');
  for (let warning; dialog.isConnected; ) {
    dialog.requestSubmit();
    const alert = () => dialog.querySelector('[role=alert]')?.textContent;
    await wait(() => !dialog.isConnected || (submit.ariaDisabled === 'false' && alert() && alert() !== warning));
    warning = alert();
    if (!dialog.isConnected || submit.textContent.endsWith('anyway')) continue;
    dialog.querySelector('footer button').click();
    await wait(() => !dialog.isConnected);
    return warning;
  }
}`;

/** Every value of every policy, on a namespace and on a topic. */
export async function testPolicyForms(t: Test, stage: Stage): Promise<void> {
  const namespace = 'namespaces/public/forms';
  const topic = 'public/topic-forms/one';
  for (const path of [namespace, 'namespaces/public/topic-forms', pathOf(topic)]) await stage.call('PUT', path);
  // The group in the samples of bookieAffinity.
  for (const bookie of ['b1', 'b2', 'b3']) await stage.call('POST', `bookies/racks-info/${bookie}?group=123`, { rack: '/r' });
  const settable = policyTable.filter(({ kind, isRefused }) => kind !== undefined && !isRefused);
  for (const level of ['namespace', 'topic'] as const) {
    await (level === 'topic' ? stage.openTopic(topic, 'policies') : stage.go('policies/public%2Fforms'));
    const path = level === 'topic' ? pathOf(topic) : namespace;
    for (const policy of settable) {
      const name = policy[level];
      const kind = policy.kind as Kind;
      if (name === undefined) continue;
      const values = valuesOf(kind, name);
      t.not(values.length, 0, `${name} has valid values`);
      await stage.page.getByLabel('Find a policy').fill(name);
      for (const value of values) {
        const refusal: unknown = await stage.page.evaluate(`(${saveInPage})(${JSON.stringify(name)}, ${JSON.stringify(formOf(kind, value))})`);
        const stored: unknown = await stage.call('GET', `${path}/${name}`);
        t.strictSame({ refusal, stored }, { refusal: undefined, stored: kind.check(value, name) }, `${level} ${name}: ${JSON.stringify(value)}`);
      }
      // A retention would rule out the quotas.
      if (name === 'retention') await stage.call('DELETE', `${path}/${name}`);
    }
  }
}
