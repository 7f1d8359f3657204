import { lazy, Suspense, type ComponentProps, type ComponentType } from 'react';
import { useT } from '../../i18n';
import { Skeleton, Strip } from '../states';

function NotLoaded() {
  return <Strip tone="bad">{useT().states.notLoaded}</Strip>;
}

// If the code cannot be fetched, only this component is replaced, and the form around it keeps its input.
const deferred = <P,>(load: () => Promise<{ default: ComponentType<P> }>) => lazy<ComponentType<P>>(() => load().catch(() => ({ default: NotLoaded })));

// The code editor is half of the console's bundle size, so it is loaded only on pages that need it.
const LazyEditor = deferred(() => import('./editor'));
const LazyDiff = deferred(() => import('./diff'));
const LazyLineCounts = deferred(() => import('./linecounts'));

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
