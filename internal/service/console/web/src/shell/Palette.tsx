import { useQueries } from '@tanstack/react-query';
import { useState, type KeyboardEvent, type ReactNode } from 'react';
import { get, type List } from '../lib/api';
import { Link, href, navigate } from '../lib/router';
import { Dialog } from '../ui/Dialog';
import { Text } from '../ui/Text';
import { useSections } from './sections';

interface Hit {
  name: string;
  noun: string;
  url: string;
}

function useHits(text: string): { hits: Hit[]; searching: boolean } {
  const sections = useSections();
  const answers = useQueries({
    queries: sections.flatMap(({ id, search }) =>
      search && text !== ''
        ? {
            queryKey: ['find', id, text],
            // A section that is off or forbidden has no hits.
            queryFn: ({ signal }: { signal: AbortSignal }) =>
              get<List<Record<string, string>>>(search.route, { filter: text, limit: 6, brief: true }, signal).then(
                ({ items }) => items.map((item) => item[search.field] ?? '').map((name): Hit => ({ name, noun: search.noun, url: href([id, name]) })),
                (): Hit[] => [],
              ),
          }
        : [],
    ),
  });
  const pages = sections.filter(({ title }) => title.toLowerCase().includes(text.toLowerCase()));
  return {
    hits: [...pages.map(({ id, title }) => ({ name: title, noun: 'page', url: href([id]) })), ...answers.flatMap((answer) => answer.data ?? [])],
    searching: answers.some((answer) => answer.isPending),
  };
}

/** Finds pages, topics, groups and everything else by name. */
export function Palette({ onClose }: { onClose: () => void }): ReactNode {
  const [text, setText] = useState('');
  const [index, setIndex] = useState(0);
  const { hits, searching } = useHits(text.trim());
  const onKeyDown = (event: KeyboardEvent): void => {
    const chosen = hits[index];
    if (event.key === 'ArrowDown') setIndex(Math.min(index + 1, Math.max(hits.length - 1, 0)));
    else if (event.key === 'ArrowUp') setIndex(Math.max(index - 1, 0));
    else if (event.key === 'Escape') onClose();
    else if (event.key === 'Enter' && chosen) {
      navigate(chosen.url);
      onClose();
      requestAnimationFrame(() => document.getElementById('content')?.focus());
    } else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Find" onClose={onClose}>
      <div className="stack palette">
        <input type="search" aria-label="Name" placeholder="A topic, group, subject, connector or page" value={text} onKeyDown={onKeyDown}
          onChange={(event) => {
            setText(event.target.value);
            setIndex(0);
          }} />
        <ul aria-label="Results">
          {hits.map((hit, i) => (
            <li key={hit.url}>
              <Link to={hit.url} onClick={onClose} aria-current={i === index}><Text value={hit.name} /><span className="muted">{hit.noun}</span></Link>
            </li>
          ))}
        </ul>
        {hits.length === 0 && <p className="muted">{searching ? 'Searching…' : 'Nothing has that name.'}</p>}
      </div>
    </Dialog>
  );
}
