import { lazy, Suspense, type ComponentProps } from 'react';
import { Skeleton } from '../states';

// The code editor is half of the console's bundle size, so it is loaded only on pages that need it.
const LazyEditor = lazy(() => import('./editor'));
const LazyDiff = lazy(() => import('./diff'));
const LazyLineCounts = lazy(() => import('./linecounts'));

export const CodeEditor = (props: ComponentProps<typeof LazyEditor>) => (
  <Suspense fallback={<Skeleton rows={8} />}>
    <LazyEditor {...props} />
  </Suspense>
);

export const CodeDiff = (props: ComponentProps<typeof LazyDiff>) => (
  <Suspense fallback={<Skeleton rows={8} />}>
    <LazyDiff {...props} />
  </Suspense>
);

export const LineCounts = (props: ComponentProps<typeof LazyLineCounts>) => (
  <Suspense>
    <LazyLineCounts {...props} />
  </Suspense>
);

export function CodeView({
  text,
  type,
  label,
  hidden,
  className,
}: {
  text: string;
  type: string;
  label: string;
  hidden?: string | undefined;
  className?: string;
}) {
  return (
    <div className={className ?? 'h-96'}>
      <CodeEditor value={text} type={type} label={label} hidden={hidden} readOnly />
    </div>
  );
}
