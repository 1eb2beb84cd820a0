import type { ReactNode } from 'react';
import { Link, href } from '../../lib/router';
import { AclList } from './Acls';
import { GrantButton } from './Grant';

/** The ACLs that apply to a topic: by its name, by a prefix, or as one of all topics. */
export function TopicAccess({ topic }: { topic: string }): ReactNode {
  const resource = `topic:${topic}`;
  return (
    <>
      <div className="row">
        <p className="muted grow">
          The ACLs that apply to this topic. <Link to={href(['security', 'explain'], { resource })}>Why was access denied?</Link>
        </p>
        <GrantButton resource={resource} />
      </div>
      <AclList resource={resource} />
    </>
  );
}
