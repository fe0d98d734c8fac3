import { parentOf } from '../store/metadata-path.ts';
import { ZooKeeperFailure } from './zookeeper-batches.ts';
import type { NodeKind, ZooKeeperClient } from './zookeeper-client.ts';
import type { NodeData } from './zookeeper-format.ts';

/**
 * Writes that know what to do when the answer to an earlier attempt was lost (`isAfterLoss`). They read first:
 *
 * | write | what is there now | so |
 * |---|---|---|
 * | create | nothing | try again (a late first attempt shows as NODE_EXISTS, and is settled once more) |
 * | create | our session's ephemeral value, same bytes | it was ours: done |
 * | create | another value | EXISTS |
 * | create | the same bytes | cannot be told: somebody may have written just that |
 * | create sequential | | cannot be told: the number is not known |
 * | version v | version v | try again |
 * | version v | v+1, other bytes; or an older version (made again) | BAD_VERSION |
 * | version v | v+1, same bytes; gone; more than v+1 | cannot be told |
 * | any version | | write again |
 * | delete | a key newer than the caller's last response | cannot be told, and the key stays |
 * | delete v | version v, or another one | try again (it says BAD_VERSION by itself) |
 * | delete v | gone | cannot be told who did it |
 * | delete any | gone | done |
 *
 * "Cannot be told" becomes METADATA_UNAVAILABLE: the caller knows more (tokens, contents) and compares. All failures are {@link ZooKeeperFailure}.
 */
export interface Write {
  client: ZooKeeperClient;
  /** With the store's root. */
  path: string;
  value: Buffer;
  isAfterLoss: boolean;
  /** With the store's root. */
  lease?: string | undefined;
}

/** The reason of a failure that cannot be told from a success. */
export const unknownOutcome = 'UNKNOWN_OUTCOME';
/** How often a write begins again because somebody removes what it has just found or made. */
const roundsMax = 20;
const tooManyRounds = 'too many concurrent changes to this path';

export interface Written {
  path: string;
  version: number;
}

export async function createNode(write: Write, how: { isEphemeral: boolean; isSequential: boolean }): Promise<Written> {
  if (write.isAfterLoss) {
    if (how.isSequential) throw new ZooKeeperFailure(unknownOutcome);
    const settled = await settleCreate(write, how.isEphemeral);
    if (settled !== undefined) return settled;
  }
  const kind: NodeKind = how.isSequential
    ? how.isEphemeral
      ? 'ephemeralSequential'
      : 'persistentSequential'
    : how.isEphemeral
      ? 'ephemeral'
      : 'persistent';
  for (let round = 0; round < roundsMax; round++) {
    try {
      return { path: await write.client.create(write.path, write.value, kind, write.lease), version: 0 };
    } catch (failure) {
      if (isFailure(failure, 'NO_NODE')) await createPath(write.client, parentOf(write.path));
      else if (isFailure(failure, 'NODE_EXISTS') && write.isAfterLoss) {
        const settled = await settleCreate(write, how.isEphemeral);
        if (settled !== undefined) return settled;
      } else throw failure;
    }
  }
  throw new ZooKeeperFailure(tooManyRounds);
}

export async function replaceVersion(write: Write, expected: number): Promise<Written> {
  try {
    if (write.isAfterLoss) await settleReplace(write, expected);
    return { path: write.path, version: await write.client.setData(write.path, write.value, expected, write.lease) };
  } catch (failure) {
    if (isFailure(failure, 'NO_NODE')) throw write.isAfterLoss ? new ZooKeeperFailure(unknownOutcome) : new ZooKeeperFailure('BAD_VERSION', failure);
    // The late first attempt may be what changed it just now.
    if (isFailure(failure, 'BAD_VERSION') && write.isAfterLoss) await settleReplace(write, expected);
    throw failure;
  }
}

export async function replaceAny(write: Write): Promise<Written> {
  for (let round = 0; round < roundsMax; round++) {
    try {
      return { path: write.path, version: await write.client.setData(write.path, write.value, -1, write.lease) };
    } catch (failure) {
      if (!isFailure(failure, 'NO_NODE')) throw failure;
    }
    try {
      return await createNode({ ...write, isAfterLoss: false }, { isEphemeral: false, isSequential: false });
    } catch (failure) {
      if (!isFailure(failure, 'NODE_EXISTS')) throw failure;
    }
  }
  throw new ZooKeeperFailure(tooManyRounds);
}

interface Deletion extends Omit<Write, 'value'> {
  /** The request had to wait for a connection. */
  isDelayed: boolean;
  /** The last zxid that the store had seen when `delete` was called. */
  lastSeenZxid: bigint;
  endsLease: boolean;
}

export async function deleteNode(write: Deletion, expected: number | 'any'): Promise<void> {
  try {
    // A recreated key starts at version 0 again, so the version alone would let a late attempt delete the next holder's lock.
    if (write.isAfterLoss || (write.isDelayed && expected !== 'any')) {
      const { createdZxid } = await write.client.getData(write.path);
      if (createdZxid > write.lastSeenZxid) throw new ZooKeeperFailure(write.isAfterLoss ? unknownOutcome : 'BAD_VERSION');
    }
    await write.client.remove(write.path, expected === 'any' ? -1 : expected, write.lease, write.endsLease);
  } catch (failure) {
    if (!write.isAfterLoss || !isFailure(failure, 'NO_NODE')) throw failure;
    if (expected !== 'any') throw new ZooKeeperFailure(unknownOutcome);
  }
}

/** Undefined: not there, so it did not happen yet. */
async function settleCreate(write: Write, isEphemeral: boolean): Promise<Written | undefined> {
  const found = await readNode(write);
  if (found === undefined) return undefined;
  const isSame = found.version === 0 && found.value.equals(write.value);
  if (isSame && isEphemeral && found.owner.equals(write.client.sessionId)) return { path: write.path, version: 0 };
  if (isSame || found.version > 0) throw new ZooKeeperFailure(unknownOutcome);
  throw new ZooKeeperFailure('NODE_EXISTS');
}

/** Returns when the value is as expected still: nothing happened yet. */
async function settleReplace(write: Write, expected: number): Promise<void> {
  const found = await readNode(write);
  if (found?.version === expected) return;
  const isOthers = found !== undefined && (found.version < expected || (found.version === expected + 1 && !found.value.equals(write.value)));
  if (isOthers) throw new ZooKeeperFailure('BAD_VERSION');
  throw new ZooKeeperFailure(unknownOutcome);
}

async function readNode(write: Write): Promise<NodeData | undefined> {
  try {
    return await write.client.getData(write.path);
  } catch (failure) {
    if (isFailure(failure, 'NO_NODE')) return undefined;
    throw failure;
  }
}

/** Creates a path and its missing ancestors, all at once: ZooKeeper handles what one session sends in order. */
export async function createPath(client: ZooKeeperClient, path: string): Promise<void> {
  const levels: string[] = [];
  for (let level = path; level !== '/'; level = parentOf(level)) levels.unshift(level);
  const results = await Promise.allSettled(levels.map((level) => client.create(level, Buffer.alloc(0), 'persistent')));
  const failures: unknown[] = results.map((result) => (result.status === 'rejected' ? result.reason : undefined));
  // An ancestor that was deleted in between (NO_NODE) is created by the caller's next round.
  const deepest = failures.findLastIndex((failure) => !isFailure(failure, 'NO_NODE'));
  const failure = failures[deepest];
  if (failure === undefined || isFailure(failure, 'NODE_EXISTS')) return;
  // ZooKeeper checks permissions on the parent first, so NO_AUTH does not say whether the node exists.
  if (!(isFailure(failure, 'NO_AUTH') && (await client.exists(levels[deepest] as string)))) throw failure;
}

function isFailure(error: unknown, reason: string): error is ZooKeeperFailure {
  return error instanceof ZooKeeperFailure && error.reason === reason;
}
