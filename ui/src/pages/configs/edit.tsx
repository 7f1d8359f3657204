import { useQuery } from '@tanstack/react-query';
import { useEffect, useRef, useState } from 'react';
import { configKeys, getFull } from '../../api/config';
import { ApiError } from '../../api/errors';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Loaded } from '../../ui/states';
import { findOffers } from './draft';
import { useMayReveal } from './secrets';
import { EditForm } from './editform';
import { baseOf, type Base } from './edittypes';

const blank: Base = { exists: false, md5: '', content: '', type: 'text', desc: '', app: '', tags: '', user: '', listeners: 0, gray: [] };

// Editing starts from freshly fetched content, not from the cache, and that content remains the base. A concurrent
// publish is announced, and is merged only when the user chooses to.
export function EditConfigPage() {
  const { ns, group, name } = usePath();
  const at = { ns, group, dataId: name };
  const of = `${ns}/${group}/${name}`;
  const query = useQuery({ queryKey: configKeys.full(at), queryFn: () => getFull(at), refetchOnMount: 'always' });
  const deleted = query.error instanceof ApiError && query.error.missing;
  const now = query.isFetchedAfterMount && !deleted ? query.data : undefined;
  const first = useRef<{ of: string; base: Base }>(undefined);
  // A deleted config opens only if it has unpublished edits.
  if (first.current?.of !== of && (now || (deleted && findOffers(at, false).length))) first.current = { of, base: now ? baseOf(now) : blank };
  const mayNot = useMayReveal();
  const secrets = now?.masks?.length ? { count: now.masks.length, why: mayNot(now) } : undefined;
  return (
    <Loaded query={{ ...query, data: first.current?.of === of ? first.current.base : undefined }} title={name}>
      {(base) => <EditForm key={of} name={at} base={base} latest={now ? baseOf(now) : blank} secrets={secrets} />}
    </Loaded>
  );
}

export function NewConfigPage() {
  const t = useT();
  const { ns } = usePath();
  const [search] = useAddress();
  const [base] = useState(blank);
  useEffect(() => {
    document.title = `${t.configs.create} · Pharos`;
  }, [t]);
  return <EditForm key={ns} name={{ ns, group: search.group || 'DEFAULT_GROUP', dataId: search.dataId ?? '' }} base={base} latest={base} fresh />;
}
