import type { LedgerSurvey } from '@daybook/ledger/internal';
import type { LedgerId, LedgerMetadata } from '@daybook/proto';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { Decisions } from './decisions.ts';
import type { Findings } from './reconciliation.ts';

export interface FoundLedger {
  readonly ledgerId: LedgerId;
  readonly record: LedgerMetadata;
  /** Undefined if the record is a bookie's copy. */
  readonly version: number | undefined;
  readonly cursor?: string | undefined;
}

export type SurveyedLedger = FoundLedger & { readonly survey: LedgerSurvey };

/** One reconciliation, as the steps that need no bookie use it. In a dry run it writes nothing. */
export interface MetadataActions extends Pick<BrokerContext, 'clock' | 'random' | 'store'> {
  /** Ledgers from this id on were created after the copy of the metadata was taken. */
  readonly firstNewId: number;
  readonly result: Findings;
  readonly decisions: Decisions;
  /** An id that no ledger has, or had in the lost history. */
  unusedId(): Promise<LedgerId>;
  /** False in a dry run. Rejects if this process has lost the lock. */
  beforeWrite(): Promise<boolean>;
}

export interface LedgerActions extends MetadataActions {
  /** From this id on, a ledger without a record may have been in creation when the copy was taken. */
  readonly firstPendingId: number;
  /** Undefined if the ledger cannot be checked. */
  survey(ledger: FoundLedger): Promise<LedgerSurvey | undefined>;
  /** The first entry of a broker's ledger that has no record. */
  readFirst(ledgerId: LedgerId): Promise<Uint8Array | undefined>;
  /** Stores the record that the survey arrived at. */
  keep(ledger: FoundLedger, survey: LedgerSurvey): Promise<void>;
  /** Removes the record. Bookies keep any remaining entries as an unknown ledger. */
  forget(ledger: FoundLedger): Promise<void>;
  reportGone(ledger: FoundLedger, heldCount: number): void;
}
