import type { ReactNode } from 'react';
import { Page } from '../../ui/Page';

/** The overview. */
export default function Overview(): ReactNode {
  return <Page title="Overview">{null}</Page>;
}
