type Point = [x: number, y: number];

const width = 100;
const height = 28;
const padding = 2;

/** Converts a series to points, split at its gaps. */
function segmentsOf(values: (number | null)[]): Point[][] {
  const first = values.findIndex((value) => value !== null);
  if (first < 0) return [];
  // A server that has just started has less than an hour of samples.
  const samples = values.slice(first);
  if (samples.length === 1) samples.push(...samples);
  const known = samples.filter((value) => value !== null);
  const [min, max] = [Math.min(...known), Math.max(...known)];
  // The margin centers a constant series, and keeps a small change from looking like an outage.
  const margin = max * 0.1 || 1;
  const [bottom, top] = [Math.max(0, min - margin), max + margin];
  const segments: Point[][] = [[]];
  for (const [i, value] of samples.entries()) {
    if (value === null) segments.push([]);
    else segments.at(-1)?.push([(i * width) / (samples.length - 1), height - padding - ((value - bottom) / (top - bottom)) * (height - 2 * padding)]);
  }
  return segments.filter((points) => points.length > 0);
}

/** A small trend line without axes, in the current text color. */
export function Sparkline({ values }: { values: (number | null)[] }) {
  return (
    <svg aria-hidden viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" className="size-full">
      {segmentsOf(values).map((points) => {
        const line = `M${points.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join('L')}`;
        return (
          <g key={line}>
            <path d={`${line}V${height}H${points[0]?.[0]}Z`} fill="currentColor" opacity={0.1} />
            <path d={line} fill="none" stroke="currentColor" strokeWidth={1.5} strokeLinejoin="round" vectorEffect="non-scaling-stroke" />
          </g>
        );
      })}
    </svg>
  );
}
