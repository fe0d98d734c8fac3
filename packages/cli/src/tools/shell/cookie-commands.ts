import { Command } from 'commander';
import { examples, withCluster, withConfirmation, withFolder, withJson } from '../../terminal/shell-options.ts';
import type { CookieOptions, FormatOptions, InitOptions } from './cookie-actions.ts';

const actions = () => import('./cookie-actions.ts');
const metadata = '--metadata zk://127.0.0.1:2181/daybook';

/** Commands around the identity of bookies: the cookie on their disks and the one in the metadata, which must be equal. */
export function cookieCommands(): Command[] {
  return [...recordCommands(), ...useCommands()];
}

function recordCommands(): Command[] {
  const withFile = (command: Command): Command => command.option('--cookie-file <file>', 'a file with the cookie (BookKeeper: -cf)');
  return [
    withJson(withCluster(withFolder(new Command('cookie_get'))))
      .description('Print the cookie of a bookie from the metadata, from disk (--data), or both. They must match for the bookie to start.')
      .argument('[bookie]', 'ID')
      .addHelpText(
        'after',
        examples(`cookie_get bookie-1 ${metadata}`, 'cookie_get --data ./bookie-1', `cookie_get bookie-1 --data ./bookie-1 ${metadata}`),
      )
      .action(async (id: string | undefined, options: CookieOptions) => (await actions()).cookieGet(id, options)),
    withJson(withCluster(withFolder(withFile(new Command('cookie_create')))))
      .description('Restore a deleted cookie to the metadata, from disk (--data) or a file.')
      .argument('<bookie>', 'ID')
      .addHelpText('after', examples(`cookie_create bookie-1 --data ./bookie-1 ${metadata}`))
      .action(async (id: string, options: CookieOptions) => (await actions()).cookieCreate(id, options)),
    withJson(withConfirmation(withCluster(withFolder(withFile(new Command('cookie_update'))))))
      .description('Replace a cookie in the metadata with the one on disk (--data) or in a file.')
      .argument('<bookie>', 'ID')
      .addHelpText('after', examples(`cookie_update bookie-1 --data ./bookie-1 --force ${metadata}`))
      .action(async (id: string, options: CookieOptions) => (await actions()).cookieUpdate(id, options)),
    withJson(withConfirmation(withCluster(new Command('cookie_delete'))))
      .description('Delete the cookie of a stopped bookie that no ledger references. --force skips both checks.')
      .argument('<bookie>', 'ID')
      .addHelpText('after', examples(`cookie_delete bookie-1 ${metadata}`))
      .action(async (id: string, options: CookieOptions) => (await actions()).cookieDelete(id, options)),
    withJson(withFolder(new Command('cookie_generate')))
      .description('Write the cookie of a stopped bookie to a file, for cookie_create elsewhere.')
      .requiredOption('-o, --output-file <file>', 'output file')
      .addHelpText('after', examples('cookie_generate --data ./bookie-1 -o bookie-1.cookie'))
      .action(async (options: CookieOptions) => (await actions()).cookieGenerate(options)),
  ];
}

function useCommands(): Command[] {
  return [
    withJson(withConfirmation(withCluster(withFolder(new Command('bookieformat')))))
      .description('Erase all data of a stopped bookie. Re-replicate its ledgers first with recover.')
      .option('--bookieid <id>', 'bookie ID, if the directories are empty or have no VERSION file')
      .option('--deletecookie', 'also delete the cookie from the metadata, if no ledger references the bookie (BookKeeper: -d)')
      .addHelpText('after', examples('bookieformat --data ./bookie-1', `bookieformat --data ./bookie-1 --force --deletecookie ${metadata}`))
      .action(async (options: FormatOptions) => (await actions()).formatBookie(options)),
    withJson(withCluster(withFolder(new Command('initbookie'))))
      .description('Check that a new bookie can start: empty directories, no cookie, and no ledger that references its ID. Read-only.')
      .requiredOption('--bookieid <id>', 'ID')
      .addHelpText('after', examples(`initbookie --bookieid bookie-4 --data ./bookie-4 ${metadata}`))
      .action(async (options: InitOptions) => (await actions()).initBookie(options)),
  ];
}
