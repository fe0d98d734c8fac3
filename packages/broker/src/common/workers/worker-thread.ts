// The script of the worker threads. scripts/bundle.mjs puts it beside the bundle under the same name.
import { serveTasks } from '@daybook/runtime/internal';
import { tasks } from './tasks.ts';

serveTasks(tasks);
