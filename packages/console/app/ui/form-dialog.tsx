import { Dialog } from '@base-ui/react/dialog';
import { type FormEvent, type ReactNode, useEffect, useRef, useState } from 'react';
import { Attempt, type Edit, OutcomeUnknown, Unconfirmed } from '../../src/attempt.ts';
import { refresh } from '../api/queries.ts';
import { call } from '../api/rest.ts';
import { Failure } from './parts.tsx';
import { say, warn } from './toasts.tsx';

interface FormDialogProps<Facts> {
  /** On the button that opens it. */
  opener: string;
  openerClass?: string;
  title: string;
  /** What will happen, before it does. */
  description?: ReactNode;
  submit: string;
  /** On the button that closes it. The default is Cancel. */
  dismiss?: string;
  isDangerous?: boolean;
  onOpenChange?(isOpen: boolean): void;
  children?: ReactNode;
  /** A save is refused if the stored value is no longer the one that the dialog was opened with. */
  edits?: Edit | undefined;
  /** What the action removes. It is read when the dialog opens, and nothing can be submitted before it is shown. */
  removes?: { read(): Promise<Facts>; show(facts: Facts): ReactNode } | undefined;
  /** See {@link Attempt.explain}. */
  ifUnknown?: string;
  /** Validates the fields, sends the change and reads it back through `attempt`. Resolves to what has happened. */
  act(fields: FormData, attempt: Attempt, facts: Facts): Promise<string>;
}

/** One opening of a dialog. It lasts while a closed dialog keeps its draft. */
interface Opening {
  readonly number: number;
  readonly shown: unknown;
}

/** Every change goes through this dialog. It stays open with the reason when it fails, and Escape keeps what was typed. */
export function FormDialog<Facts = undefined>(props: FormDialogProps<Facts>) {
  const { opener, openerClass = '', isDangerous = false, edits } = props;
  const [isOpen, setOpen] = useState(false);
  const [hasDraft, setHasDraft] = useState(false);
  const [opening, setOpening] = useState<Opening>({ number: 0, shown: undefined });
  const running = useRef<AbortController>(undefined);
  useFocusRescue(opening.number > 0);
  const changed = (open: boolean) => {
    running.current?.abort();
    const resumes = hasDraft && JSON.stringify(opening.shown) === JSON.stringify(edits?.shown);
    if (open && !resumes) setOpening({ number: opening.number + 1, shown: edits?.shown });
    setOpen(open);
    props.onOpenChange?.(open);
  };
  const end = () => {
    setHasDraft(false);
    changed(false);
  };
  const begin = (): AbortSignal => {
    running.current = new AbortController();
    return running.current.signal;
  };
  return (
    <Dialog.Root open={isOpen} onOpenChange={changed} disablePointerDismissal>
      <Dialog.Trigger className={`button ${openerClass}`}>{opener}</Dialog.Trigger>
      <Dialog.Portal keepMounted={hasDraft}>
        <Dialog.Backdrop className="backdrop" />
        <Dialog.Popup className="dialog">
          <Form key={opening.number} {...props} shown={opening.shown} begin={begin} end={end} edited={() => setHasDraft(!isDangerous)} />
        </Dialog.Popup>
      </Dialog.Portal>
    </Dialog.Root>
  );
}

/** A change may remove the button that opened its dialog. The focus then goes to the page's content, and not to the start of the page. */
function useFocusRescue(wasOpened: boolean): void {
  useEffect(() => {
    const rescue = () => document.activeElement === document.body && document.getElementById('content')?.focus({ preventScroll: true });
    return wasOpened ? () => void setTimeout(rescue) : undefined;
  }, [wasOpened]);
}

interface FormProps<Facts> extends FormDialogProps<Facts> {
  shown: unknown;
  /** Returns the signal that closing the dialog aborts. */
  begin(): AbortSignal;
  edited(): void;
  /** Closes the dialog, and drops its draft. */
  end(): void;
}

function Form<Facts>(props: FormProps<Facts>) {
  const { title, description, submit, dismiss = 'Cancel', isDangerous, children, removes, edited, end } = props;
  const loaded = useFacts(removes?.read);
  const { run, isRunning, error, forgetWarnings } = useSubmission(props);
  const isWarned = error instanceof Unconfirmed;
  const isReady = removes === undefined || 'facts' in loaded;
  const submitted = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    if (isReady && !isRunning) void run(new FormData(event.currentTarget), loaded.facts as Facts);
  };
  const typed = () => {
    edited();
    forgetWarnings();
  };
  return (
    <form onSubmit={submitted} onChange={typed}>
      <Dialog.Title>{title}</Dialog.Title>
      {description !== undefined && <Dialog.Description render={<div />}>{description}</Dialog.Description>}
      {isReady ? removes?.show(loaded.facts as Facts) : loaded.error === undefined && <p className="muted">Counting what this removes…</p>}
      {children}
      <Failure error={error ?? loaded.error ?? null} isChange />
      {isRunning && <Progress />}
      <footer>
        <button type="button" className="button" onClick={end}>
          {dismiss}
        </button>
        {/* A disabled button would lose the focus. */}
        <button type="submit" className={`button ${isDangerous || isWarned ? 'danger' : 'primary'}`} aria-disabled={isRunning || !isReady}>
          {isWarned ? `${submit} anyway` : submit}
        </button>
      </footer>
    </form>
  );
}

/** Appears once a submission has taken a second. */
function Progress() {
  const [seconds, setSeconds] = useState(0);
  useEffect(() => {
    const startMs = performance.now();
    const timer = setInterval(() => setSeconds(Math.round((performance.now() - startMs) / 1000)), 1000);
    return () => clearInterval(timer);
  }, []);
  if (seconds === 0) return null;
  return (
    <p className="muted">
      <span role="status">Waiting for the broker…</span> {seconds} s
    </p>
  );
}

/** Reads once, so that the action applies to what the user has seen. */
function useFacts<Facts>(read: (() => Promise<Facts>) | undefined): { facts?: Facts; error?: Error } {
  const [loaded, setLoaded] = useState<{ facts?: Facts; error?: Error }>({});
  const [first] = useState(() => read);
  useEffect(() => {
    first?.().then(
      (facts) => setLoaded({ facts }),
      (error: Error) => setLoaded({ error }),
    );
  }, [first]);
  return loaded;
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
/** A slow page does not hold back the result. */
const refreshed = (): Promise<void> => Promise.race([refresh(), pause(2000)]);

function useSubmission<Facts>({ edits, shown, ifUnknown, act, begin, end }: FormProps<Facts>) {
  const [isRunning, setRunning] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  const [confirmed] = useState(() => new Set<string>());
  const isMounted = useRef(true);
  useEffect(() => {
    isMounted.current = true;
    return () => {
      isMounted.current = false;
    };
  }, []);
  const failed = async (failure: Error | undefined, { signal, hasAsked }: Attempt) => {
    const isSeen = () => isMounted.current && !signal.aborted;
    if (failure instanceof Unconfirmed && isSeen()) confirmed.add(failure.message);
    setError(isSeen() || failure instanceof OutcomeUnknown ? (failure ?? null) : null);
    if (failure === undefined || failure instanceof Unconfirmed) return;
    if (!isSeen()) warn(failure.message);
    if (!hasAsked) return;
    const wasSeen = isSeen();
    await refresh().then(() => pause(100));
    // The dialog has left the page with the row that it belonged to.
    if (wasSeen && !isMounted.current && !signal.aborted) warn(failure.message);
  };
  const run = async (fields: FormData, facts: Facts) => {
    const attempt = new Attempt({ call, pause, signal: begin(), confirmed, ifUnknown });
    setRunning(true);
    setError(null);
    try {
      if (edits !== undefined) await attempt.requireUnchanged({ ...edits, shown });
      const done = await act(fields, attempt, facts);
      if (attempt.hasAsked) await refreshed();
      say(done);
      // Otherwise the user may have opened it again.
      if (!attempt.signal.aborted) end();
    } catch (failure) {
      void failed(attempt.explain(failure as Error), attempt);
    }
    setRunning(false);
  };
  const forgetWarnings = () => {
    confirmed.clear();
    if (error instanceof Unconfirmed) setError(null);
  };
  return { run, isRunning, error, forgetWarnings };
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

/** The trimmed text of a field that must not be blank. */
export function requiredText(fields: FormData, name: string): string {
  const text = String(fields.get(name) ?? '').trim();
  if (text === '') throw new Error(`Enter a ${name}.`);
  return text;
}
