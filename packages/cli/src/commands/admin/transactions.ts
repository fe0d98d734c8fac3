import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { printResponse } from '../../terminal/output.ts';

const root = '/admin/v3/transactions';

/** Accepts `0:17`, and Pulsar's form `(0,17)`. */
function pathOf(id: string): string {
  const match = /^\(?(\d+)[:,](\d+)\)?$/.exec(id);
  if (match === null) throw cliErrors.USAGE(`${JSON.stringify(id)} is not a transaction id: expected two numbers, such as 0:17`);
  return `${match[1]}/${match[2]}`;
}

export function transactionsCommand(): Command {
  const transactions = new Command('transactions').description('Inspect and abort transactions.');
  const add = (usage: string, description: string): Command => withConnection(transactions.command(usage)).description(description);
  add('list', 'list unfinished transactions, the oldest 1,000 of each coordinator').action(async (options: ConnectionOptions) => {
    printResponse(await clientOf(options).admin.call('GET', `${root}/slowTransactions/0`));
  });
  add('show <id>', "show a transaction's owner, topics and subscriptions").action(async (id: string, options: ConnectionOptions) => {
    printResponse(await clientOf(options).admin.call('GET', `${root}/transactionMetadata/${pathOf(id)}`));
  });
  add('abort <id>', 'abort an open transaction').action(async (id: string, options: ConnectionOptions) => {
    await clientOf(options).admin.call('POST', `${root}/abortTransaction/${pathOf(id)}`);
  });
  return transactions;
}
