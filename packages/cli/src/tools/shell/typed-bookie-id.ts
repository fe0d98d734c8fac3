import { type BookieId, bookieId } from '@daybook/proto';
import { cliErrors } from '../../common/errors.ts';

/** A bookie's id as somebody typed it. */
export function typedBookieId(text: string): BookieId {
  try {
    return bookieId(text);
  } catch (error) {
    throw cliErrors.USAGE(error instanceof Error ? error.message : String(error));
  }
}
