import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, count, duration, listed, plural, time } from '../../lib/format';
import { sentence, visible } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes, Remedy } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Facts, Status, Text } from '../../ui/Text';

interface Point {
  point: string;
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
  left_out: string[];
}

function PointState({ point }: { point: Point }): ReactNode {
  if (point.lacking_partitions === 0) {
    return point.left_out === 0
      ? <Status tone="good">Complete</Status>
      : <Status tone="muted">Without the records of {plural(point.left_out, 'topic')}</Status>;
  }

  const gaps = visible(listed(point.gaps.map(({ topic, partition }) => `${topic}:${partition}`)));
  return <Status tone="warning">Lacks {plural(point.lacking_partitions, 'partition')}: {gaps}</Status>;
}

const columns: Column<Point>[] = [
  { title: 'Point', kind: 'code', cell: ({ point }) => <Text value={point} /> },
  { title: 'Taken at', cell: (point) => time(point.taken_at) },
  { title: 'State', kind: 'text', cell: (point) => <PointState point={point} /> },
  { title: 'Topics', kind: 'number', cell: (point) => count(point.topics) },
  {
    title: 'Left out', kind: 'number', hint: 'Topics whose records the point does not have',
    cell: (point) => count(point.left_out),
  },
  { title: 'Size', kind: 'number', cell: (point) => <Amount text={bytes(point.bytes)} /> },
  {
    title: 'Uploaded', kind: 'number', hint: 'What the store did not have yet',
    cell: (point) => <Amount text={bytes(point.uploaded_bytes)} />,
  },
];

function Details({ backups }: { backups: Backups }): ReactNode {
  const { check, off, items, total, notes, left_out: leftOut } = backups;
  const tone = check.status === 'bad' ? 'error' : 'warning';
  return (
    <>
      {(check.status !== 'ok' || off !== '') && (
        <section className={`notice ${tone}`} aria-label="Problem">
          <Status tone={tone}><span className="lines">{sentence(check.detail)}</span></Status>
          <Remedy text={check.try} />
        </section>
      )}
      <Notes notes={notes} />
      <Facts items={[
        ['Age of the newest point', duration(backups.age_seconds)],
        ['Taken after changes, within', duration(backups.interval_seconds)],
        ['Kept for', duration(backups.retention_seconds)],
        ['Left out', leftOut.length > 0 ? visible(listed(leftOut)) : 'No topic'],
      ]} />
      {total === 0
        ? <Empty title="No restore point is listed" command="klamm backup create" />
        : <Table label="Restore points" columns={columns} rows={items} rowKey={({ point }) => point} />}
      <Pager total={total} />
      <Command line="klamm backup list" />
    </>
  );
}

/** The restore points: the age of the newest one, why the next is late, and all that are kept. */
export default function RestorePoints(): ReactNode {
  const backups = useGet<Backups>('/backups', useListParams(), { every: 10_000, keep: true });
  return (
    <Page title="Backups" facts={backups.data && plural(backups.data.total, 'restore point')}>
      <Loaded query={backups}>{(data) => <Details backups={data} />}</Loaded>
    </Page>
  );
}
