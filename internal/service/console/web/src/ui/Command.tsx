import { Check, Copy } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { withBrokers } from '../lib/command';
import { useSession } from '../lib/session';

async function copy(text: string, beside: HTMLElement): Promise<void> {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // Browsers have no clipboard API on plain HTTP beyond localhost.
  const area = Object.assign(document.createElement('textarea'), { value: text });
  beside.after(area);
  area.select();
  document.execCommand('copy');
  area.remove();
  beside.focus();
}

/** A button that copies text. */
export function CopyButton({ text, label }: { text: string; label: string }): ReactNode {
  const [copied, setCopied] = useState(false);
  return (
    <button
      type="button"
      className="icon"
      aria-label={label}
      title={copied ? 'Copied' : label}
      onClick={(event) => void copy(text, event.currentTarget).then(() => setCopied(true))}
      onBlur={() => setCopied(false)}
    >
      {copied ? <Check /> : <Copy />}
    </button>
  );
}

const defaultBrokers = ['localhost:9092', '127.0.0.1:9092'];

/**
 * Shows the command line that does the same as the page. Make it with klamm from lib/command. A destructive one names even the default
 * brokers, because the user's terminal may have a profile for another cluster.
 */
export function Command({ line, destructive }: { line: string; destructive?: boolean }): ReactNode {
  const { brokers } = useSession();
  const text = destructive || !defaultBrokers.includes(brokers) ? withBrokers(line, brokers) : line;
  return (
    <div className="command">
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- the keyboard must be able to scroll it */}
      <code tabIndex={text.length > 300 ? 0 : undefined}>{text}</code>
      <CopyButton text={text} label="Copy as command" />
    </div>
  );
}
