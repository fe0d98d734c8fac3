import type { ReactElement } from 'react';
import { type RedriveStatus, redrive, redriveOutcome, useDeadLetters } from '../api/dead-letters.ts';
import type { Message } from '../api/messages.ts';
import { adminPath, call, partsOf } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { plural } from '../ui/format.ts';
import { useIsAdminOf, useMayChange } from '../ui/rights.ts';
import { confirmGrowth } from './discard.tsx';

interface MoveBackDialogProps {
  topic: string;
  /** Undefined: all dead letters of the topic. */
  letter?: Message;
}

/** Redrives pending dead letters to their original topics. */
export function MoveBackDialog({ topic, letter }: MoveBackDialogProps): ReactElement | null {
  const isAdmin = useIsAdminOf(partsOf(topic).namespace);
  if (!useMayChange() || !isAdmin) return null;
  const read = () => call<RedriveStatus>(adminPath(topic, 'redrive'));
  return (
    <FormDialog
      opener={letter === undefined ? 'Move all back' : 'Move back'}
      title={letter === undefined ? 'Redrive all dead letters?' : 'Redrive this dead letter?'}
      description={<p>Each pending letter is published to its original topic for the subscription that failed, and is then acknowledged here.</p>}
      removes={
        letter === undefined
          ? {
              read,
              show: ({ pending }) => pending > 0 && <p>This moves {plural(pending, 'letter')}.</p>,
            }
          : undefined
      }
      submit="Move back"
      ifUnknown="The redrive may have started. Repeating it moves no letter twice."
      act={async (_fields, attempt, shown) => {
        if (letter === undefined) confirmGrowth(attempt, shown.pending, (await read()).pending, 'moved');
        return redriveOutcome(await redrive(topic, letter && [letter.position], attempt));
      }}
    />
  );
}

interface DeadLettersProps {
  topic: string;
  /** Shows the bar although nothing is pending. */
  showsNone?: boolean;
  /** False on a topic that a client has filled, until its first redrive. */
  isTracked?: boolean;
}

/** The number of pending dead letters, and the progress of a running redrive. Exactly one of a page's two bars is shown. */
export function DeadLetters({ topic, showsNone = false, isTracked = true }: DeadLettersProps): ReactElement | null {
  const data = useDeadLetters(topic);
  if (data === undefined || (data.pending > 0 || data.status === 'RUNNING') === showsNone) return null;
  return (
    <div className="letters">
      <span>
        {isTracked ? `${plural(data.pending, 'dead letter is', 'dead letters are')} pending.` : 'This topic holds dead letters.'}
        {data.status === 'RUNNING' && ` Redrive in progress: ${data.moved} moved. ${data.lastError}`}
      </span>
      {(data.pending > 0 || !isTracked) && <MoveBackDialog topic={topic} />}
    </div>
  );
}
