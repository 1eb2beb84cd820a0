import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, count, duration, listed, plural, time, timeToSecond } from '../../lib/format';
import { sentence, visible } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes, Remedy } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Facts, Status, Text } from '../../ui/Text';

interface Point {
  point: string;
  name?: string;
  /** What keeps it beyond the retention: request, daily or weekly. A request without an end lasts until it is released. */
  kept_by?: string;
  kept_until?: string;
  taken_at: string;
  lacking_partitions: number;
  gaps: { topic: string; partition: number }[];
  topics: number;
  left_out: number;
  bytes: Int64;
  uploaded_bytes: Int64;
}

interface Backups extends List<Point> {
  check: { status: string; detail: string; try: string };
  off: string;
  age_seconds: number | null;
  interval_seconds: number;
  retention_seconds: number;
  /** Whether the store has answered. */
  listed: boolean;
  /** Null if no point is known. The names are known only if the store has answered. */
  left_out_count: number | null;
  left_out: string[];
}

function PointState({ point }: { point: Point }): ReactNode {
  if (point.lacking_partitions === 0) {
    return point.left_out === 0
      ? <Status tone="good">Complete</Status>
      : <Status tone="muted">Without the records of {plural(point.left_out, 'topic')}</Status>;
  }

  const gaps = visible(listed(point.gaps.map(({ topic, partition }) => `${topic}:${partition}`)));
  const without = point.left_out > 0 && `, and the records of ${plural(point.left_out, 'topic')}`;
  return <Status tone="warning">Lacks {plural(point.lacking_partitions, 'partition')} ({gaps}){without}</Status>;
}

function kept({ kept_by: by, kept_until: until }: Point): ReactNode {
  if (by === undefined) return <span className="muted">By default</span>;
  if (by !== 'request') return `As a ${by} point`;
  return until === undefined ? 'Until it is released' : `Until ${timeToSecond(until)}`;
}

function leftOut({ left_out: names, left_out_count: total, listed: isListed }: Backups): string {
  if (total === null) return isListed ? 'All topics' : 'Unknown';
  if (total === 0) return 'No topic';
  return names.length > 0 ? visible(listed(names)) : plural(total, 'topic');
}

const columns: Column<Point>[] = [
  { title: 'Point', kind: 'code', cell: ({ point }) => <Text value={point} /> },
  { title: 'Name', cell: ({ name }) => name && <Text value={name} /> },
  { title: 'Taken at', cell: (point) => time(point.taken_at) },
  { title: 'Kept', cell: kept },
  { title: 'State', kind: 'text', cell: (point) => <PointState point={point} /> },
  { title: 'Topics', kind: 'number', cell: (point) => count(point.topics) },
  { title: 'Size', kind: 'number', cell: (point) => <Amount text={bytes(point.bytes)} /> },
  {
    title: 'Uploaded', kind: 'number', hint: 'What the store did not have yet',
    cell: (point) => <Amount text={bytes(point.uploaded_bytes)} />,
  },
];

function Points({ backups: { items, total, listed: isListed } }: { backups: Backups }): ReactNode {
  if (!isListed) return <Empty title="The restore points are unknown" text="They could not be listed." />;
  if (total === 0) return <Empty title="No restore point is listed" command="klamm backup create" />;

  return (
    <>
      <Table label="Restore points" columns={columns} rows={items} rowKey={({ point }) => point} />
      <Pager total={total} />
    </>
  );
}

function Details({ backups }: { backups: Backups }): ReactNode {
  const { check, off, total, notes } = backups;
  const tone = check.status === 'bad' ? 'error' : 'warning';
  return (
    <>
      {(check.status !== 'ok' || off !== '') && (
        <section className={`notice ${tone}`} aria-label="Problem">
          <Status tone={tone}><span className="lines">{sentence(check.detail)}</span></Status>
          <Remedy text={check.try} />
        </section>
      )}
      {backups.listed && total === 0 && <Notes notes={['there is no restore point, so nothing can be restored']} />}
      <Notes notes={notes} />
      <Facts items={[
        ['Age of the newest point', duration(backups.age_seconds)],
        ['Taken after changes, within', duration(backups.interval_seconds)],
        ['Kept by default for', duration(backups.retention_seconds)],
        ['Left out', leftOut(backups)],
      ]} />
      <Points backups={backups} />
      <Command line="klamm backup list" />
    </>
  );
}

/** The restore points: the age of the newest one, why the next is late, and all that are kept. */
export default function RestorePoints(): ReactNode {
  const backups = useGet<Backups>('/backups', useListParams(), { every: 10_000, keep: true });
  return (
    <Page title="Backups" facts={backups.data?.listed && plural(backups.data.total, 'restore point')}>
      <Loaded query={backups}>{(data) => <Details backups={data} />}</Loaded>
    </Page>
  );
}
