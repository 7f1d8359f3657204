import { ChevronRight } from 'lucide-react';
import { useEffect, useRef, useState, type ReactNode } from 'react';
import { useAddress } from '../../app/query';

/** A collapsible section of a tab. It opens and scrolls into view when the URL's tab parameter names it. */
export function Fold({ name, title, children }: { name: string; title: string; children: ReactNode }) {
  const [search, change] = useAddress();
  const asked = search.tab === name;
  const [open, setOpen] = useState(asked);
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!asked) return undefined;
    setOpen(true);
    section.current!.querySelector('button')!.focus({ preventScroll: true });
    // Content above and inside the section loads later, so keep it in view until the user interacts with the page.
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
  callers: ['dependencies'],
  traffic: [],
  changes: ['history'],
};

/** Returns the tab for a name in the URL, which can be a tab or a section of a tab. */
export const tabOf = (name = '') => Object.keys(parts).find((tab) => tab === name || parts[tab]!.includes(name)) ?? 'summary';
