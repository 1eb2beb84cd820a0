import type { ReactNode } from 'react';
import { plural, time } from '../../lib/format';
import { useStored } from '../../lib/stored';
import { ActionButton } from '../../ui/Action';
import { Status } from '../../ui/Text';
import { MoveDialog } from './MoveDialog';
import { targetOf, type Group, type Move } from './group';

/** A seek that this browser has made. */
interface PastMove {
  /** When, in milliseconds since 1970. */
  at: number;
  /** The value of --to that leads back. */
  back: string;
  partitions: number;
}

/** The seeks of a group that can be undone, the latest first. */
export interface PastMoves {
  all: PastMove[];
  /** Adds a seek, and returns a function that takes it off the list again. */
  add: (moves: Move[]) => () => void;
  remove: (which: PastMove[]) => void;
}

const maxPastMoves = 10;

/** Returns the seeks of a group that the browser has kept. */
export function usePastMoves(group: Group): PastMoves {
  const [all = [], store] = useStored<PastMove[]>(`moves of ${group.group}`, localStorage);
  const keep = (moves: PastMove[]): void => store(moves.length > 0 ? moves.slice(0, maxPastMoves) : undefined);

  const add = (moves: Move[]): (() => void) => {
    // A share group cannot forget its position in one partition.
    const reversible = moves.filter((move) => group.type !== 'share' || Number(move.from_offset) >= 0);
    const added = { at: Date.now(), back: targetOf(reversible, 'from_offset'), partitions: moves.length };

    keep([added, ...all]);
    return () => keep(all);
  };

  return { all, add, remove: (which) => keep(all.filter((move) => !which.includes(move))) };
}

/** Says when a group was moved, and offers to move it back. */
export function Undo({ group }: { group: Group }): ReactNode {
  const past = usePastMoves(group);

  return past.all.map((move) => {
    const run = async (_: Move[], apply: () => Promise<void>): Promise<string> => {
      await apply();
      past.remove([move]);
      return `Moved ${group.group} back.`;
    };

    return (
      <section key={move.at} className="notice" aria-label={`Move of ${time(move.at)}`}>
        <div className="row">
          <span className="grow">
            <Status tone="muted">You moved the group in {plural(move.partitions, 'partition')} at {time(move.at)}.</Status>
          </span>
          {move.back !== '' && (
            <ActionButton action="/group/seek" on={group.group} label="Undo">
              {(close) => (
                <MoveDialog group={group} title={`Move ${group.group} back`} submit="Move back" target={{ to: move.back }}
                  run={run} onClose={close} />
              )}
            </ActionButton>
          )}
          <button type="button" onClick={() => past.remove([move])}>Forget</button>
        </div>
      </section>
    );
  });
}
