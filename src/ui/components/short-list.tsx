import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { numberText } from '../data/text.ts';

interface ShortListProps {
  readonly max: number;
  readonly empty: string;
  readonly children: readonly VNode[];
}

const moreCount = 50;

/** Shows the first items of a list, and more on request. */
export function ShortList({ children, empty, max }: ShortListProps) {
  const [count, setCount] = useState(max);
  if (children.length === 0) return <p class="empty">{empty}</p>;
  return (
    <>
      <ul class="list">{children.slice(0, count)}</ul>
      {children.length > count && (
        <div class="card-foot">
          <span>
            {count} of {numberText(children.length)}
          </span>
          <button type="button" onClick={() => setCount(count + moreCount)}>
            Show more
          </button>
        </div>
      )}
    </>
  );
}
