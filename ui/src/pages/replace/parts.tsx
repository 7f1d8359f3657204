import { Fragment } from 'react';
import { maskToken } from '../../api/config';
import type { Copy } from '../../api/keys';
import { useNamespaceName } from '../../app/namespace';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';

/** Groups items by key, preserving their order. */
export function grouped<T>(items: readonly T[], keyOf: (item: T) => string): [string, T[]][] {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return [...groups];
}

export const configOf = (copy: Copy) => `${copy.namespaceId}/${copy.groupName}/${copy.dataId}`;

export const NamespaceName = ({ id }: { id: string }) => useNamespaceName(id);

export function CopyName({ gray }: { gray: string }) {
  const t = useT();
  return gray ? <Badge level="gray">{t.byKey.gray(gray)}</Badge> : <Badge>{t.byKey.main}</Badge>;
}

/** Warns about spaces around a new value, which are invisible and are usually pasted by accident. */
export function SpaceWarning({ value }: { value: string }) {
  const t = useT();
  return (
    value !== value.trim() && (
      <div role="alert" className="w-full">
        <Strip>{t.byKey.spaces}</Strip>
      </div>
    )
  );
}

function Masked({ text }: { text: string }) {
  const t = useT();
  return text.split(maskToken).map((part, i) => (
    <Fragment key={i}>
      {i > 0 && (
        <span role="img" aria-label={t.byKey.hidden}>
          ••••••
        </span>
      )}
      {part}
    </Fragment>
  ));
}

/** A config excerpt, with dots for masked secrets. If parts is set, it holds the text before the match, the match to highlight, and the rest. */
export function Snippet({ text, parts }: { text: string; parts?: string[] | undefined }) {
  return (
    <code className="min-w-0 font-mono text-xs wrap-anywhere whitespace-pre-wrap">
      {parts ? (
        <>
          <Masked text={parts[0]} />
          <mark className="rounded-sm bg-accent-soft font-semibold text-fg">
            <Masked text={parts[1]} />
          </mark>
          <Masked text={parts[2]} />
        </>
      ) : (
        <Masked text={text} />
      )}
    </code>
  );
}
