// Level: integration, own-process

import { DaybookError, definedErrors } from '@daybook/runtime';
import t from 'tap';
import '../../index.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { statusOfCode } from '../../common/contract/request-errors.ts';
import { statusOf } from './error-mapping.ts';

/** Areas whose errors end a process or a command before there is a request to answer, or never leave their package. */
const startUpAreas = new Set(['AUTH_CONFIG', 'BROKER_CONFIG', 'BYTES', 'CLUSTER', 'CONFIG', 'LIFECYCLE', 'RECONCILE', 'TEXT', 'TLS']);

t.test('error mapping: every code that the broker can meet → has a status', async (t) => {
  for (const { area, table } of definedErrors()) {
    if (startUpAreas.has(area)) continue;
    for (const key of Object.keys(table)) t.ok(statusOfCode.has(`${area}_${key}`), `${area}_${key} has a status`);
  }
});

t.test('error mapping: unexpected errors and those that are nobody else business → no status', async (t) => {
  t.equal(statusOf(topicErrors.NOT_FOUND('persistent://a/b/c')), 404);
  t.equal(statusOf(new Error('secret')), undefined);
  t.equal(statusOf(new DaybookError('SOMETHING_NEW', 'never', 'text')), undefined);
  t.equal(statusOf(undefined), undefined);
});
