import { useState, type FormEvent, type ReactNode } from 'react';
import { useAllowed, type Change } from '../lib/allowed';
import { isUncertain, refresh, type Query } from '../lib/api';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { Command } from './Command';
import { Dialog } from './Dialog';
import { Field } from './Field';
import { Failure } from './States';
import { Status } from './Text';
import { announce } from './Toast';
import { useLastWord } from './useLastWord';
import { useSeen } from './useSeen';

/** The properties of an ActionButton. Only a harmless one can do without an action. */
export type ActionButtonProps = ButtonProps & (Change | { harmless: true });

interface ButtonProps extends Partial<Change> {
  label: string;
  kind?: 'primary' | 'danger' | 'small';
  /** The name for screen readers, if each row of a table has such a button. */
  name?: string;
  /** The action changes nothing, so it is offered in read-only mode too. */
  harmless?: boolean;
  /** Returns the dialog, usually a component around an ActionDialog. Its state begins anew each time. */
  children: (close: () => void) => ReactNode;
}

/** A button that opens the dialog of an action. It is left out in read-only mode, and if the user lacks the rights. */
export function ActionButton({ label, kind, name, harmless, children, ...change }: ActionButtonProps): ReactNode {
  const [open, setOpen] = useState(false);
  const readOnly = useSession().read_only;
  const allowed = useAllowed(readOnly ? {} : change);
  const offered = readOnly ? harmless : allowed;
  return (
    <>
      {offered && <button type="button" className={kind} aria-label={name} onClick={() => setOpen(true)}>{label}</button>}
      {open && children(() => setOpen(false))}
    </>
  );
}

/** The properties of an ActionDialog. */
export interface ActionDialogProps {
  title: string;
  /** The label of the button that runs the action. */
  submit: string;
  /** The command line that does the same. */
  command: string;
  /**
   * Runs the action on the version that the user has seen, and returns a sentence that says what was done. If it throws, the
   * dialog stays as it is and says why.
   */
  run: (seen: string) => Promise<string>;
  /** The current version of what the dialog shows. If it changes, the action waits until the user has accepted the new one. */
  version?: string;
  /** The input that a preview is made from. Another input may give another version without a question. */
  input?: string;
  /** The values of a form that buttons change too. A failure is forgotten when they change, as it is when the user types. */
  values?: string;
  /** The answers that the action depends on. It cannot run while one is missing or has failed, and the dialog says why. */
  needs?: Query<unknown>[];
  onClose: () => void;
  /** For a destructive action: what is lost, as a sentence. The dialog adds the cluster's name. */
  loss?: string;
  /** For an action that cannot be undone: a name that the user has to type. */
  confirm?: string;
  /** Keeps the action from running, as long as its preview is missing. */
  disabled?: boolean;
  wide?: boolean;
  /** The fields and the preview. */
  children?: ReactNode;
}

/** Asks for an action's arguments, shows its command, runs it, and loads the page's data again. */
export function ActionDialog(props: ActionDialogProps): ReactNode {
  const { cluster } = useSession();
  const [typed, setTyped] = useState('');
  const [running, setRunning] = useState(false);
  const [error, setError] = useState<unknown>();
  const seen = useSeen(props.version, props.input);
  const lastWord = useLastWord(props.title);

  const close = (): void => {
    lastWord.silence();
    props.onClose();
  };

  const accept = (): void => {
    seen.accept();
    setTyped('');
    setError(undefined);
  };

  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    event.stopPropagation(); // the button may be inside another form
    if (running) return;

    setRunning(true);
    setError(undefined);
    lastWord.silence();
    try {
      announce(await props.run(seen.version));
      props.onClose();
    } catch (caught) {
      setError(caught);
      lastWord.report(caught);
    }

    setRunning(false);
    refresh();
  };

  const unconfirmed = props.confirm !== undefined && typed !== oneLine(props.confirm);
  const missing = props.needs?.filter((query) => !query.isSuccess) ?? [];
  const failure = error ?? missing.find((query) => query.error)?.error ?? undefined;

  // A failure is about the input as it was, unless it is not known whether the action has happened.
  const forgetFailure = (): void => setError(isUncertain(error) ? error : undefined);
  const [values, setValues] = useState(props.values);
  if (values !== props.values) {
    setValues(props.values);
    forgetFailure();
  }

  return (
    <Dialog title={props.title} wide={props.wide} onClose={close}>
      <form className="stack" onSubmit={(event) => void submit(event)} onChange={forgetFailure}>
        {props.children}
        {props.loss !== undefined && (
          <div className="notice warning">
            <Status tone="warning">On cluster <strong>{oneLine(cluster)}</strong></Status>
            <p>{oneLine(props.loss)}</p>
          </div>
        )}
        {props.confirm !== undefined && <Field label={`Type ${oneLine(props.confirm)} to confirm`} value={typed} onChange={setTyped} />}
        <Command line={props.command} destructive={props.loss !== undefined} />
        {failure !== undefined && <Failure error={failure} />}
        {isUncertain(error) && <Status tone="warning">This may have been done all the same. Check before you repeat it.</Status>}
        {seen.isOutdated && !running && (
          <div className="notice warning" role="alert">
            <Status tone="warning">This has changed since you opened the dialog, which now shows the new state.</Status>
            <div className="row"><button type="button" onClick={accept}>Continue with the new state</button></div>
          </div>
        )}
        <div className="row end buttons">
          <button type="button" data-cancel onClick={close}>Cancel</button>
          <button type="submit" className={props.loss === undefined ? 'primary' : 'primary danger'}
            disabled={unconfirmed || props.disabled || missing.length > 0 || seen.isOutdated} aria-busy={running}>
            {running ? 'Working…' : props.submit}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
