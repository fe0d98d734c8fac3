// Level: long
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { testEveryPolicyValue } from './policy-forms.js';
import { newPage, Stage } from './stage.js';

const timeout = 600_000;
t.setTimeout(timeout);

t.test("every policy's form saves each valid value", { skip: withoutChromium, timeout }, async (t) => {
  await testEveryPolicyValue(t, await Stage.open(t, await newPage(t)));
});
