import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { ActionButton } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Page, Section, Tabs } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { Table, type Column } from '../../ui/Table';
import { Code, Text } from '../../ui/Text';
import { ConfigDialog } from './ConfigDialog';
import { Control } from './Control';
import { State } from './State';
import { classKey, shortClass, useConnectCommand, type Config, type Details, type Job, type Task } from './api';

function progressOf({ progress }: Job): string {
  if (!progress) return unknown;
  if (Number(progress.done) === 0 && Number(progress.total) === 0) return oneLine(progress.step);
  const done = `${oneLine(progress.step)}: ${count(progress.done)}`;
  if (Number(progress.total) <= 0) return done;
  return `${done} of ${progress.done === progress.total ? '' : 'about '}${count(progress.total)}`;
}

function isWaiting({ progress }: Job): boolean {
  return progress?.step.startsWith('waiting for ') ?? false;
}

function Tasks({ name, details }: { name: string; details: Details }): ReactNode {
  const command = useConnectCommand();
  const tasks = details.tasks ?? [];
  const columns: Column<Task>[] = [
    { title: 'Task', cell: (task) => task.id },
    {
      title: 'State',
      cell: (task) => <State state={task.state} retrying={Boolean(task.trace)} warned={Boolean(task.warnings)} waiting={isWaiting(task)} />,
    },
    { title: 'Worker', cell: (task) => oneLine(task.worker_id) },
    { title: 'Progress', cell: progressOf },
    { title: 'Actions', kind: 'actions', cell: (task) => <Control name={name} details={details} verb="restart" task={task.id} /> },
  ];
  const topicColumn: Column<string> = {
    title: details.type === 'sink' ? 'Reads from' : 'Writes to',
    cell: (topic) => <Link to={href(['topics', topic])}><Text value={topic} /></Link>,
  };
  const jobs: [string, Job][] = [['the connector', details.connector], ...tasks.map((task): [string, Job] => [`task ${task.id}`, task])];
  return (
    <>
      {tasks.length > 0
        ? <Table label="Tasks" columns={columns} rows={tasks} rowKey={(task) => task.id} />
        : <Empty title="No tasks" text="A connector has no tasks while it starts, is stopped, has failed or has nothing to copy." />}
      {jobs.map(([title, { trace }]) => trace && <Section key={title} title={`Error of ${title}`}><Code text={trace} /></Section>)}
      {jobs.map(([title, { warnings }]) => warnings && (
        <Section key={title} title={`Warnings of ${title}`}><Code text={warnings.join('\n')} /></Section>
      ))}
      {details.topics && <Table label="Topics" columns={[topicColumn]} rows={details.topics} rowKey={(topic) => topic} />}
      <Notes notes={details.notes} />
      <Command line={command('status', [name])} />
    </>
  );
}

function Configuration({ config }: { config: Config }): ReactNode {
  const columns: Column<[string, string]>[] = [
    { title: 'Key', kind: 'code', cell: ([key]) => <Text value={key} /> },
    { title: 'Value', kind: 'text', cell: ([, value]) => <span className="mono"><Text value={value} /></span> },
  ];
  return <Table label="Configuration" columns={columns} rows={Object.entries(config)} rowKey={([key]) => key} />;
}

function Summary({ details: { connector, type, config, ...details } }: { details: Details }): ReactNode {
  const tasks = details.tasks ?? [];
  const jobs = [connector, ...tasks];
  return (
    <>
      <State
        state={connector.state}
        failed={tasks.some((task) => task.state === 'FAILED')}
        retrying={jobs.some((job) => job.trace)}
        warned={jobs.some((job) => job.warnings)}
        waiting={tasks.some(isWaiting)}
        tasks={{ all: tasks.length, running: tasks.filter((task) => task.state === 'RUNNING').length }}
      />
      {` · ${type} · ${oneLine(shortClass(config[classKey] ?? ''))} · ${plural(tasks.length, 'task')}`}
    </>
  );
}

/** A connector: its tasks with their errors, and its configuration. */
export function Connector({ name, tab }: { name: string; tab?: string }): ReactNode {
  const query = useGet<Details>('/connector', { name }, { every: 2000 });
  const details = query.data;
  const halted = ['PAUSED', 'STOPPED'].includes(details?.connector.state ?? '');
  return (
    <Page
      title={name}
      facts={details && (query.error ? 'Its state is unknown.' : <Summary details={details} />)}
      actions={details && (
        <>
          <Control name={name} details={details} verb="delete" />
          <Control name={name} details={details} verb="restart" />
          <Control key={String(halted)} name={name} details={details} verb={halted ? 'resume' : 'pause'} />
          <ActionButton action="/connector/save" label="Edit" kind="primary">
            {(close) => <ConfigDialog stored={{ ...details.config, name }} version={details.version} onClose={close} />}
          </ActionButton>
        </>
      )}
    >
      {details?.runtime_reason && (
        <p className="muted">
          It runs in Java, because <Text value={details.runtime_reason} />. Klamm’s guarantees and file guards do not apply there.
        </p>
      )}
      <Stops kinds={['connector']} job={name} />
      {query.data && <Tabs base={['connectors', name]} current={tab} tabs={[['tasks', 'Tasks'], ['configuration', 'Configuration']]} />}
      <Loaded query={query}>{(data) => (tab === 'configuration' ? <Configuration config={data.config} /> : <Tasks name={name} details={data} />)}</Loaded>
    </Page>
  );
}
