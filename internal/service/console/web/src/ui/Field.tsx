import { useId, type InputHTMLAttributes, type ReactNode } from 'react';

interface FieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
  hint?: string;
}

function Labelled({ label, hint, children }: { label: string; hint?: string; children: (ids: object) => ReactNode }): ReactNode {
  const id = useId();
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {children({ id, 'aria-describedby': hint ? `${id}-hint` : undefined })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

/** An input of one line with its label. */
export function Field({ label, hint, onChange, ...rest }: FieldProps & Omit<InputHTMLAttributes<HTMLInputElement>, 'onChange'>): ReactNode {
  return (
    <Labelled label={label} hint={hint}>
      {(ids) => <input autoComplete="off" spellCheck={false} {...ids} {...rest} onChange={(event) => onChange(event.target.value)} />}
    </Labelled>
  );
}

/** An input of several monospaced lines with its label. */
export function TextArea(
  { label, hint, onChange, ...rest }: FieldProps & { rows?: number; placeholder?: string; required?: boolean; disabled?: boolean },
): ReactNode {
  return (
    <Labelled label={label} hint={hint}>
      {(ids) => <textarea rows={6} spellCheck={false} {...ids} {...rest} onChange={(event) => onChange(event.target.value)} />}
    </Labelled>
  );
}

/** The choices of a select: values, or values with their labels. */
export type Choices = (string | [value: string, label: string])[];

/** The options of a select. */
export function Options({ choices }: { choices: Choices }): ReactNode {
  return choices.map((choice) => {
    const [value, label] = typeof choice === 'string' ? [choice, choice] : choice;
    return <option key={value} value={value}>{label}</option>;
  });
}

/** A select with its label. */
export function Select({ label, hint, value, onChange, choices }: FieldProps & { choices: Choices }): ReactNode {
  return (
    <Labelled label={label} hint={hint}>
      {(ids) => <select {...ids} value={value} onChange={(event) => onChange(event.target.value)}><Options choices={choices} /></select>}
    </Labelled>
  );
}

/** A checkbox with its label. */
export function Checkbox({ label, checked, onChange }: { label: string; checked: boolean; onChange: (checked: boolean) => void }): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={checked} onChange={(event) => onChange(event.target.checked)} />
      {label}
    </label>
  );
}
