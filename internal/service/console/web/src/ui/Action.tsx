import { useState, type FormEvent, type ReactNode } from 'react';
import { useAllowed, type Change } from '../lib/allowed';
import { refresh } from '../lib/api';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { Command } from './Command';
import { Dialog } from './Dialog';
import { Field } from './Field';
import { Failure } from './States';
import { Status } from './Text';
import { announce } from './Toast';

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
  /** Runs the action, and returns a sentence that says what was done. If it throws, the dialog stays as it is and says why. */
  run: () => Promise<string>;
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
  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    event.stopPropagation(); // the button may be inside another form
    if (running) return;
    setRunning(true);
    setError(undefined);
    try {
      announce(await props.run());
      props.onClose();
    } catch (caught) {
      setError(caught);
    }
    setRunning(false);
    refresh();
  };
  const unconfirmed = props.confirm !== undefined && typed !== oneLine(props.confirm);
  return (
    <Dialog title={props.title} wide={props.wide} onClose={props.onClose}>
      <form className="stack" onSubmit={(event) => void submit(event)}>
        {props.children}
        {props.loss !== undefined && (
          <div className="notice warning">
            <Status tone="warning">On cluster <strong>{oneLine(cluster)}</strong></Status>
            <p>{oneLine(props.loss)}</p>
          </div>
        )}
        {props.confirm !== undefined && <Field label={`Type ${oneLine(props.confirm)} to confirm`} value={typed} onChange={setTyped} />}
        <Command line={props.command} destructive={props.loss !== undefined} />
        {error !== undefined && <Failure error={error} />}
        <div className="row end">
          <button type="button" data-cancel onClick={props.onClose}>Cancel</button>
          <button type="submit" className={props.loss === undefined ? 'primary' : 'primary danger'}
            disabled={unconfirmed || props.disabled} aria-busy={running}>
            {running ? 'Working…' : props.submit}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
