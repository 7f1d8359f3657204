import { number } from '../lib/time';

export interface Part {
  name: string;
  /** In percent. */
  share: number;
  /** Such as how many instances or clients it has. */
  note?: string;
  /** This is the version that is being rolled out. */
  canary?: boolean;
}

// The orange and the yellow of the charts are left out: here they would read as a warning.
const colours = [1, 6, 4, 3];

// In a rollout, the new version gets the accent color and the first other version is gray.
function colorOf(parts: Part[], index: number) {
  const own = parts[index]!.canary;
  const position = parts.slice(0, index).filter((part) => !part.canary === !own).length;
  const palette = !parts.some((part) => part.canary) ? colours : own ? [1, 4] : [6, 3];
  return { background: `var(--chart-${palette[position % palette.length]})` };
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

/** The color that a part has in its bar. */
export const Swatch = ({ parts, index }: { parts: Part[]; index: number }) => (
  <span aria-hidden className="mr-1.5 inline-block size-2 rounded-full" style={colorOf(parts, index)} />
);

/** Who has which version: one bar, and its parts in words. */
export function Shares({ label, parts }: { label: string; parts: Part[] }) {
  return (
    <div role="group" aria-label={label} className="min-w-0">
      <Bar parts={parts} />
      <ul className="mt-1.5 flex flex-wrap gap-x-4 gap-y-1 text-sm">
        {parts.map((part, i) => (
          <li key={part.name} className="min-w-0 wrap-anywhere">
            <Swatch parts={parts} index={i} />
            {part.name} <span className="font-medium tabular-nums">{number(part.share, 1)}%</span>
            {part.note && <span className="text-fg-3"> {part.note}</span>}
          </li>
        ))}
      </ul>
    </div>
  );
}
