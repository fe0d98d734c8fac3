import { Dialog } from '@base-ui/react/dialog';
import { type FormEvent, type ReactNode, useRef, useState } from 'react';
import { refresh } from '../api/queries.js';
import { Failure } from './parts.js';
import { say } from './toasts.js';

interface FormDialogProps {
  /** On the button that opens it. */
  opener: string;
  openerClass?: string;
  title: string;
  /** What will happen, before it does. */
  description?: ReactNode;
  submit: string;
  isDangerous?: boolean;
  children?: ReactNode;
  /** The stored value that the form shows. A save is refused if `read` returns another one than the dialog was opened with. */
  edits?: { shown: unknown; read(): Promise<unknown> } | undefined;
  /**
   * Resolves to what to say when it is done. `closed` aborts if the user closes the dialog before. `confirm` ends the attempt with a
   * warning, and returns only when the user submits the same fields again.
   */
  act(fields: FormData, closed: AbortSignal, confirm: (warning: string) => void): Promise<string>;
}

class Unconfirmed extends Error {}

async function checkUnchanged(openedWith: string | undefined, read: () => Promise<unknown>): Promise<void> {
  if (JSON.stringify(await read()) === openedWith) return;
  await refresh();
  throw new Error('This has been changed elsewhere, so nothing was saved. Close the dialog and open it again.');
}

/** Everything that changes something: says what, asks what it needs, stays open with the reason when it fails. */
export function FormDialog({ opener, openerClass = '', title, description, submit, isDangerous = false, children, edits, act }: FormDialogProps) {
  const [isOpen, setOpen] = useState(false);
  const [isRunning, setRunning] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  const running = useRef<AbortController>(undefined);
  const openedWith = useRef<string>(undefined);
  const isWarned = error instanceof Unconfirmed;
  const confirm = (warning: string): void => {
    if (!isWarned || error.message !== warning) throw new Unconfirmed(warning);
  };
  const run = async (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget);
    setRunning(true);
    setError(null);
    running.current = new AbortController();
    try {
      if (edits !== undefined) await checkUnchanged(openedWith.current, edits.read);
      say(await act(fields, running.current.signal, confirm));
      setOpen(false);
    } catch (failure) {
      setError(failure as Error);
    }
    setRunning(false);
  };
  const changed = (open: boolean) => {
    running.current?.abort();
    openedWith.current = JSON.stringify(edits?.shown);
    setError(null);
    setOpen(open);
  };
  return (
    <Dialog.Root open={isOpen} onOpenChange={changed}>
      <Dialog.Trigger className={`button ${openerClass}`}>{opener}</Dialog.Trigger>
      <Dialog.Portal>
        <Dialog.Backdrop className="backdrop" />
        <Dialog.Popup className="dialog">
          <form onSubmit={(event) => void run(event)} onChange={() => isWarned && setError(null)}>
            <Dialog.Title>{title}</Dialog.Title>
            {description !== undefined && <Dialog.Description render={<div />}>{description}</Dialog.Description>}
            {children}
            <Failure error={error} />
            <footer>
              <Dialog.Close className="button">Cancel</Dialog.Close>
              <button type="submit" className={`button ${isDangerous || isWarned ? 'danger' : 'primary'}`} disabled={isRunning}>
                {isWarned ? `${submit} anyway` : submit}
              </button>
            </footer>
          </form>
        </Dialog.Popup>
      </Dialog.Portal>
    </Dialog.Root>
  );
}

export function Field({ label, hint, children }: { label: string; hint?: string; children: ReactNode }) {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is among the children.
    <label className="field">
      <span>{label}</span>
      {children}
      {hint !== undefined && <small>{hint}</small>}
    </label>
  );
}
