import { Component, type ReactNode } from 'react';
import { Empty } from '../ui/States';

/** Keeps the console usable if a page fails or its code cannot be loaded, as after an upgrade of the server. */
export class Boundary extends Component<{ children: ReactNode }, { error?: unknown }> {
  override state: { error?: unknown } = {};

  static getDerivedStateFromError(error: unknown): { error: unknown } {
    return { error };
  }

  override render(): ReactNode {
    if (this.state.error === undefined) return this.props.children;
    return (
      <Empty title="This page could not be shown" text={String(this.state.error)}>
        <button type="button" onClick={() => location.reload()}>Reload</button>
      </Empty>
    );
  }
}
