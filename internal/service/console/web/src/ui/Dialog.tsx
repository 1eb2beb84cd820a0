import { X } from 'lucide-react';
import { useEffect, useId, useRef, type ReactNode } from 'react';
import { oneLine } from '../lib/text';

/** A modal dialog that is open while it is rendered. The browser keeps the focus inside, and gives it back afterwards. */
export function Dialog({ title, wide, onClose, children }: { title: string; wide?: boolean; onClose: () => void; children: ReactNode }): ReactNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const edited = useRef(false); // a stray Escape must not discard a long text
  const id = useId();
  useEffect(() => {
    const opener = document.activeElement;
    if (dialog.current?.open === false) {
      dialog.current.showModal();
      dialog.current.querySelector<HTMLElement>('input, textarea, select, [data-cancel]')?.focus();
    }
    return () => {
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return (
    <dialog ref={dialog} className={wide ? 'wide' : undefined} aria-labelledby={id} onClose={onClose}
      onInput={(event) => (edited.current ||= event.target instanceof HTMLTextAreaElement)} onCancel={(event) => edited.current && event.preventDefault()}>
      <div className="section-head">
        <h2 id={id}>{oneLine(title)}</h2>
        <button type="button" className="icon" aria-label="Close" onClick={onClose}><X /></button>
      </div>
      {children}
    </dialog>
  );
}
