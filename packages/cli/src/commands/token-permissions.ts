import { type UserClaim, userOf } from '@daybook/broker/internal';
import { type Command, InvalidArgumentError } from 'commander';
import { cliErrors } from '../common/errors.ts';

export interface PermissionOptions {
  produce?: string[];
  consume?: string[];
  subscription?: string[];
  filter?: string;
  publishKey?: string[];
  limit?: Record<string, number>;
}

const repeated = (value: string, before: string[] = []): string[] => [...before, value];

export function withPermissionOptions(command: Command): Command {
  return command
    .option('--produce <topic>', 'make it a user token that may publish there; repeatable; may end in *', repeated)
    .option('--consume <topic>', 'make it a user token that may read there; repeatable; may end in *', repeated)
    .option('--subscription <name>', 'a subscription that it may use with --consume; repeatable; may end in *', repeated)
    .option('--filter <filter>', 'the only messages that it receives with --consume')
    .option('--publish-key <key>', 'a key that it has to use with --produce; repeatable; may end in *', repeated)
    .option('--limit <name=number>', 'a limit of the user, such as messagesPerSecond=10; repeatable', limitIn);
}

function limitIn(text: string, before: Record<string, number> = {}): Record<string, number> {
  const [, name, value] = /^(\w+)=(\d{1,15})$/.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError('Expected NAME=NUMBER, such as messagesPerSecond=10.');
  return { ...before, [name]: Number(value) };
}

/** Undefined for a token without permissions of its own. The claim is checked as a broker would check it. */
export function claimOf(
  user: string,
  { produce = [], consume = [], subscription, filter, publishKey, limit }: PermissionOptions,
  tenant?: string,
): UserClaim | undefined {
  if (consume.length === 0 && (subscription ?? filter) !== undefined) throw cliErrors.USAGE('--subscription and --filter need --consume');
  if (produce.length === 0 && publishKey !== undefined) throw cliErrors.USAGE('--publish-key needs --produce');
  if (produce.length + consume.length === 0) {
    if (limit !== undefined || tenant !== undefined) throw cliErrors.USAGE("--limit and an issuer's key need --produce or --consume");
    return undefined;
  }
  const claim: UserClaim = {
    permissions: [
      ...produce.map((topic) => ({ topic, actions: ['produce' as const], publishKeys: publishKey })),
      ...consume.map((topic) => ({ topic, actions: ['consume' as const], subscriptions: subscription, filter })),
    ],
    limits: limit,
  };
  try {
    userOf(claim, user, tenant);
  } catch (error) {
    throw cliErrors.USAGE((error as Error).message.replace('Failed to authenticate: ', ''));
  }
  return claim;
}
