import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import { cx } from './cx';
import { Name } from './name';

export const linkLook = 'text-accent-text hover:underline';

/** A link to a config's page, typically from a table row. */
export function ConfigLink({
  ns,
  group,
  dataId,
  tab,
  match,
  className,
  children,
}: {
  ns: string;
  group: string;
  dataId: string;
  tab?: string;
  /** Opens the content at a line number, or at the first occurrence of a text. */
  match?: { line?: string | undefined; find?: string | undefined };
  className?: string;
  children?: ReactNode;
}) {
  return (
    <Link
      to="/ns/$ns/configs/$group/$name"
      params={{ ns, group, name: dataId }}
      search={tab ? { tab } : { ...match }}
      className={cx(linkLook, 'wrap-anywhere', className)}
    >
      {children ?? dataId}
    </Link>
  );
}

export function ServiceLink({ ns, group, service, tab, className }: { ns: string; group: string; service: string; tab?: string; className?: string }) {
  return (
    <Link
      to="/ns/$ns/services/$group/$name"
      params={{ ns, group, name: service }}
      search={tab ? { tab } : {}}
      className={cx(linkLook, 'wrap-anywhere', className)}
    >
      <Name>{service}</Name>
    </Link>
  );
}

/** Returns the classes that style a link as a button. */
export const buttonLink = (look: 'primary' | 'plain' = 'plain') =>
  cx(
    'inline-flex h-8 shrink-0 items-center justify-center gap-1.5 rounded-md border px-3 text-sm font-medium whitespace-nowrap transition-colors',
    look === 'primary' ? 'border-transparent bg-accent text-accent-fg hover:bg-accent-hover' : 'border-line bg-surface hover:border-line-strong hover:bg-hover',
  );
