import type { ReactNode } from 'react';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { CopyButton } from '../../ui/Command';
import { Code, Facts, Text } from '../../ui/Text';
import { formats, type Version } from './api';
import './schemas.css';

/** A schema with its id and its references. */
export function SchemaText({ version }: { version: Version }): ReactNode {
  const references = version.references.map((reference): [string, ReactNode] => [
    `Reference ${oneLine(reference.name)}`,
    <Link key={reference.name} to={href(['schemas', reference.subject], { version: reference.version })}>
      <Text value={reference.subject} />, version {reference.version}
    </Link>,
  ]);
  return (
    <>
      <Facts items={[['Format', formats[version.type] ?? version.type], ['Version', version.version], ['Schema id', version.id], ...references]} />
      <div className="schema-text">
        <Code text={version.schema} />
        <CopyButton text={version.schema} label="Copy schema" />
      </div>
    </>
  );
}
