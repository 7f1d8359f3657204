import { ChevronRight } from 'lucide-react';
import { useEffect, useRef, useState, type ReactNode } from 'react';
import { useAddress } from '../../app/query';

/** A part of a tab that is rarely needed. It is open and in view when the address names it as the tab. */
export function Fold({ name, title, children }: { name: string; title: string; children: ReactNode }) {
  const [search, change] = useAddress();
  const asked = search.tab === name;
  const [open, setOpen] = useState(asked);
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!asked) return undefined;
    setOpen(true);
    section.current!.querySelector('button')!.focus({ preventScroll: true });
    // What stands above and inside it loads later, so it is kept in view until the user takes over.
    const watch = new ResizeObserver(() => section.current?.scrollIntoView({ block: 'start' }));
    const over = new AbortController();
    watch.observe(section.current!.parentElement!);
    over.signal.addEventListener('abort', () => watch.disconnect());
    for (const event of ['wheel', 'pointerdown', 'keydown']) addEventListener(event, () => over.abort(), { signal: over.signal, passive: true });
    return () => over.abort();
  }, [asked]);
  const toggle = () => {
    setOpen(!open);
    if (asked) change({ tab: tabOf(name) });
  };
  return (
    <section ref={section} className="min-w-0 scroll-mt-4">
      <h2 className="text-sm font-semibold">
        <button
          type="button"
          aria-expanded={open}
          onClick={toggle}
          className="inline-flex min-h-8 items-center gap-1.5 rounded text-left hover:text-accent-text"
        >
          <ChevronRight size={16} aria-hidden className={open ? 'rotate-90' : undefined} />
          {title}
        </button>
      </h2>
      {open && <div className="mt-2">{children}</div>}
    </section>
  );
}

const parts: Record<string, string[]> = {
  instances: ['clusters'],
  callers: ['subscribers', 'intentions', 'dependencies'],
  traffic: ['plans', 'rules'],
  changes: ['activity', 'history'],
};

/** The tab that has what an address names: a tab, one of its parts, or a tab of an earlier release. */
export const tabOf = (name = '') => Object.keys(parts).find((tab) => tab === name || parts[tab]!.includes(name)) ?? 'summary';
