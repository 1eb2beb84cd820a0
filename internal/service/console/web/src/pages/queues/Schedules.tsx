import { useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { time } from '../../lib/format';
import { visible } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field, TextArea } from '../../ui/Field';
import { Section } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Facts, Status, Text } from '../../ui/Text';

interface Schedule {
  queue: string;
  name: string;
  cron: string;
  zone: string;
  next_run_time: string | null;
  last_run_time: string | null;
  value: string | null;
  version: string;
}

function AddDialog({ queue, onClose }: { queue: string; onClose: () => void }): ReactNode {
  const [name, setName] = useState('');
  const [cron, setCron] = useState('');
  const [zone, setZone] = useState(() => Intl.DateTimeFormat().resolvedOptions().timeZone);
  const [value, setValue] = useState('');
  const [ttl, setTTL] = useState('');

  const schedule = name.trim();
  const flags = { cron: cron.trim(), zone: zone.trim(), ttl: ttl.replace(/\s+(?=[a-z])/g, '').trim(), value }; // pages print 15 min
  const run = async (): Promise<string> => {
    const added = await post<{ next_run_time: string }>('/queue/schedule/add', { name: queue, schedule, ...flags });
    return `Added ${schedule}. Its next run is at ${time(added.next_run_time)}.`;
  };

  return (
    <ActionDialog title={`Add a schedule to ${queue}`} submit="Add" run={run} onClose={onClose}
      command={klamm('queue schedule add', [queue, schedule || 'NAME'], flags)}>
      <Field label="Name" required value={name} onChange={setName} />
      <Field label="Cron expression" required value={cron} onChange={setCron} placeholder="30 2 * * MON-FRI"
        hint="Minute, hour, day, month and weekday" />
      <Field label="Time zone" required value={zone} onChange={setZone} />
      <TextArea label="Job" required rows={3} value={value} onChange={setValue} />
      <Field label="Time to live" value={ttl} onChange={setTTL} placeholder="1h"
        hint="A job that has not begun this long after its time is given up" />
    </ActionDialog>
  );
}

function RemoveDialog({ schedule, onClose }: { schedule: Schedule; onClose: () => void }): ReactNode {
  const { queue, name } = schedule;
  const run = async (seen: string): Promise<string> => {
    await post('/queue/schedule/remove', { name: queue, schedule: name, seen });
    return `Removed ${name}.`;
  };

  return (
    <ActionDialog title={`Remove schedule ${name} from ${queue}`} submit="Remove" run={run} version={schedule.version}
      onClose={onClose} command={klamm('queue schedule remove', [queue, name])}
      loss="It sends no more jobs. Those that it has sent stay.">
      <Facts items={[
        ['Cron', <Text key="cron" value={schedule.cron} />],
        ['Zone', <Text key="zone" value={schedule.zone} />],
        ['Job', <Text key="job" value={schedule.value} />],
      ]} />
    </ActionDialog>
  );
}

const browserZone = 'In the time zone of this browser';

const columns: Column<Schedule>[] = [
  { title: 'Schedule', cell: (s) => <Text value={s.name} /> },
  { title: 'Cron', kind: 'code', cell: (s) => <Text value={s.cron} /> },
  { title: 'Zone', cell: (s) => <Text value={s.zone} /> },
  { title: 'Next run', cell: (s) => time(s.next_run_time), hint: browserZone },
  { title: 'Last run', cell: (s) => time(s.last_run_time), hint: browserZone },
  { title: 'Job', kind: 'text', cell: (s) => <Text value={s.value} />, hint: 'The beginning of its value' },
  {
    title: 'Actions',
    kind: 'actions',
    cell: (s) => (
      <ActionButton action="/queue/schedule/remove" on={s.queue} label="Remove" name={`Remove schedule ${s.name}`} kind="small">
        {(close) => <RemoveDialog schedule={s} onClose={close} />}
      </ActionButton>
    ),
  },
];

/** The schedules of a queue. */
export function Schedules({ name }: { name: string }): ReactNode {
  const schedules = useGet<{ items: Schedule[]; problems: string[] }>('/queue/schedules', { name }, { every: 10_000 });
  const add = (
    <ActionButton action="/queue/schedule/add" on={name} label="Add schedule">
      {(close) => <AddDialog queue={name} onClose={close} />}
    </ActionButton>
  );

  return (
    <Section title="Schedules" actions={schedules.data && add}>
      <Loaded query={schedules} rows={2}>
        {({ items, problems }) => (
          <>
            {problems.map((problem) => <Status key={problem} tone="warning">{visible(problem)}</Status>)}
            {items.length === 0 && <Empty title="No schedules" text="A schedule sends a job at the times of a cron expression." />}
            {items.length > 0 && <Table label="Schedules" columns={columns} rows={items} rowKey={(s) => s.name} />}
          </>
        )}
      </Loaded>
    </Section>
  );
}
