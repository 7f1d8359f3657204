import { number } from '../lib/time';
import { cx } from './cx';

export interface Part {
  name: string;
  /** In percent. */
  share: number;
  /** Additional text, such as the number of instances or clients. */
  note?: string;
  /** This is the version that is being rolled out. */
  canary?: boolean;
}

// Only a new version gets the accent color, and the first other version is gray. Orange and yellow would look like warnings.
const canaryColors = ['--chart-1', '--canary'];
const stableColors = ['--line-strong', '--chart-3', '--chart-4', '--fg-2'];

function colorOf(parts: Part[], index: number) {
  const { canary } = parts[index]!;
  const position = parts.slice(0, index).filter((part) => !part.canary === !canary).length;
  const palette = canary ? canaryColors : stableColors;
  return { background: `var(${palette[position % palette.length]})` };
}

export function Bar({ parts }: { parts: Part[] }) {
  return (
    <div aria-hidden className="flex h-2.5 gap-0.5 overflow-hidden rounded-full bg-sunken">
      {parts.map(
        (part, i) =>
          part.share > 0 && <span key={part.name} className="min-w-1 transition-[flex-grow]" style={{ flexGrow: part.share, ...colorOf(parts, i) }} />,
      )}
    </div>
  );
}

/** A swatch with the color of one part of the bar. */
export const Swatch = ({ parts, index }: { parts: Part[]; index: number }) => (
  <span aria-hidden className="mr-1.5 inline-block size-2 rounded-full" style={colorOf(parts, index)} />
);

/** Shows the distribution of versions as a stacked bar with a legend. */
export function Shares({ label, parts }: { label: string; parts: Part[] }) {
  return (
    <div role="group" aria-label={label} className="min-w-0">
      <Bar parts={parts} />
      <ul className="mt-1.5 flex flex-wrap gap-x-4 gap-y-1 text-sm">
        {parts.map((part, i) => (
          <li key={part.name} className={cx('min-w-0 wrap-anywhere', part.canary && 'font-semibold')}>
            <Swatch parts={parts} index={i} />
            {part.name} <span className={cx('whitespace-nowrap tabular-nums', !part.canary && 'font-medium')}>{number(part.share, 1)}%</span>
            {part.note && <span className="font-normal text-fg-3"> {part.note}</span>}
          </li>
        ))}
      </ul>
    </div>
  );
}
