import type { ReactNode } from 'react';
import { problemOf, useGet, type Query } from '../../lib/api';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { ActionButton } from '../../ui/Action';
import { Section } from '../../ui/Page';
import { Empty, Loaded, Unavailable } from '../../ui/States';
import { Text } from '../../ui/Text';
import { RegisterDialog } from './RegisterDialog';
import { SchemaText } from './SchemaText';
import { useSchemaCommand, type Version } from './api';

function Part({ title, subject, query }: { title: string; subject: string; query: Query<Version> }): ReactNode {
  const command = useSchemaCommand();
  if (query.error && problemOf(query.error).code === 'K1003') {
    return (
      <Section title={title}>
        <Empty title={`No ${title.toLowerCase()} schema`} text={`The registry has no subject ${oneLine(subject)}.`}
          command={command('create', [subject, 'schema.avsc'])}>
          <ActionButton action="/subject/register" on={subject} label={`Register ${title.toLowerCase()} schema`}>
            {(close) => <RegisterDialog subject={subject} onClose={close} />}
          </ActionButton>
        </Empty>
      </Section>
    );
  }
  return (
    <Section title={title} actions={query.data && <Link to={href(['schemas', subject])}><Text value={subject} /></Link>}>
      <Loaded query={query}>{(version) => <SchemaText version={version} />}</Loaded>
    </Section>
  );
}

/** The latest schemas of a topic's keys and values, from the subjects TOPIC-key and TOPIC-value. */
export function TopicSchemas({ topic }: { topic: string }): ReactNode {
  const key = useGet<Version>('/subject/version', { name: `${topic}-key`, version: 'latest' });
  const value = useGet<Version>('/subject/version', { name: `${topic}-value`, version: 'latest' });
  if (value.error && problemOf(value.error).code === 'K1013') return <Unavailable error={value.error} />;
  return (
    <div className="columns">
      <Part title="Value" subject={`${topic}-value`} query={value} />
      <Part title="Key" subject={`${topic}-key`} query={key} />
    </div>
  );
}
