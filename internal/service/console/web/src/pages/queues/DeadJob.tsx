import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { bytes, count, time, unknown } from '../../lib/format';
import { indentJSON } from '../../lib/text';
import { CopyButton } from '../../ui/Command';
import { Dialog } from '../../ui/Dialog';
import { Section } from '../../ui/Page';
import { Loaded, Notes } from '../../ui/States';
import { Code, Facts, Text } from '../../ui/Text';
import type { Excerpt, RecordPreview } from '../topics/topic';

/** A dead job in the list. */
export interface DeadJob {
  id: string;
  place: string;
  died_at: number;
  /** It is 0 if it is unknown. */
  attempts: number;
  reason: string;
  key: Excerpt | null;
  value: Excerpt | null;
  /** The end of a value that is cut. */
  tail: string;
}

/** Returns how often a job was tried. */
export function attemptsOf(job: DeadJob): string {
  return job.attempts === 0 ? unknown : count(job.attempts);
}

function Part({ title, part }: { title: string; part: Excerpt | null }): ReactNode {
  if (!part?.text) return <Section title={title}><p><Text value={part?.text} /></p></Section>;

  return (
    <Section title={title} actions={!part.cut && <CopyButton text={part.text} label={`Copy ${title.toLowerCase()}`} />}>
      <Code text={indentJSON(part.text)} />
      {part.hex && <small>These are the bytes in hexadecimal.</small>}
      {part.cut && <small>This is the beginning of {bytes(part.bytes)}. The dead letter topic has all of it.</small>}
    </Section>
  );
}

/** The whole of a dead job: why it has died, its key, its value and its headers. */
export function DeadJobDialog({ queue, job, onClose }: { queue: string; job: DeadJob; onClose: () => void }): ReactNode {
  const letter = useGet<RecordPreview>('/queue/dead/job', { name: queue, place: job.place });
  const lineOf = (header: NonNullable<RecordPreview['headers']>[number]): string =>
    `${header.key.text}: ${header.value?.text ?? 'null'}${header.value?.cut ? '…' : ''}`;

  return (
    <Dialog title={`Dead job ${job.place} of ${queue}`} wide onClose={onClose}>
      <div className="stack">
        <Facts items={[['Id', <Text key="id" value={job.id} />], ['Died', time(job.died_at)], ['Attempts', attemptsOf(job)]]} />
        <Section title="Reason"><Code text={job.reason} /></Section>
        <Loaded query={letter} rows={3}>
          {({ key, value, headers, problem }) => (
            <>
              <Notes notes={problem ? [problem] : []} />
              <Part title="Key" part={key} />
              <Part title="Value" part={value} />
              {headers && <Section title="Headers"><Code text={headers.map(lineOf).join('\n')} /></Section>}
            </>
          )}
        </Loaded>
      </div>
    </Dialog>
  );
}
