import { X } from 'lucide-react';
import { useId, type ReactNode } from 'react';
import { oneLine, visible } from '../../lib/text';
import { Status } from '../../ui/Text';
import './connectors.css';

/** A key as its plugin defines it. */
export interface Definition {
  name: string;
  type: string;
  required: boolean;
  default_value: string | null;
  documentation: string | null;
}

interface KeyFieldProps {
  name: string;
  value: string;
  definition?: Definition;
  /** Whether the server would hide the value although the plugin does not define it as a password. */
  isSecret: boolean;
  problems: string[];
  onChange: (value: string) => void;
  onRemove: () => void;
}

/** The value of one key of a connector, with its documentation and its problems. */
export function KeyField({ name, value, definition, isSecret, problems, onChange, onRemove }: KeyFieldProps): ReactNode {
  const id = useId();
  const isMasked = (isSecret || definition?.type === 'PASSWORD') && value !== '[hidden]';
  const shared = {
    id,
    value,
    spellCheck: false,
    placeholder: definition?.required ? 'required' : (definition?.default_value ?? undefined),
    'aria-invalid': problems.length > 0,
    'aria-describedby': `${id}-notes`,
  };
  return (
    <div className="key-field">
      <label className="mono" htmlFor={id}>{oneLine(name)}</label>
      <div className="field">
        {/* An input would drop the line breaks of a query or a certificate. */}
        <textarea {...shared} className={isMasked ? 'secret' : undefined}
          rows={Math.min(value.split('\n').length, 6)} onChange={(event) => onChange(event.target.value)} />
        <div id={`${id}-notes`} className="field">
          {problems.map((problem) => <Status key={problem} tone="error">{visible(problem)}</Status>)}
          {definition?.documentation && <small>{visible(definition.documentation)}</small>}
        </div>
      </div>
      {!definition?.required && <button type="button" className="icon" aria-label={`Remove ${oneLine(name)}`} onClick={onRemove}><X /></button>}
    </div>
  );
}
