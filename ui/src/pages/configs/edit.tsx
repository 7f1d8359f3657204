import { useQuery } from '@tanstack/react-query';
import { useEffect, useRef, useState } from 'react';
import { configKeys, getFull, revealWhole, type ConfigFull } from '../../api/config';
import { useAction } from '../../app/mutate';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Loaded } from '../../ui/states';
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
  const [whole, setWhole] = useState('');
  const clear = whole === of; // the user has revealed the secrets
  const query = useQuery({ queryKey: [...configKeys.full(at), clear], queryFn: () => getFull(at, !clear), refetchOnMount: 'always' });
  const asked = query.isFetchedAfterMount ? query : { ...query, data: undefined };
  const first = useRef<{ of: string; clear: boolean; config: ConfigFull }>(undefined);
  if (asked.data && (first.current?.of !== of || first.current.clear !== clear)) first.current = { of, clear, config: asked.data };
  const mayNot = useMayReveal();
  const uncover = useAction({ run: (known: ConfigFull) => revealWhole(at, known), then: () => setWhole(of) });
  const secrets = (now: ConfigFull) =>
    now.masks?.length ? { count: now.masks.length, why: mayNot(now), busy: uncover.isPending, onReveal: () => uncover.mutate(now) } : undefined;
  return (
    <Loaded query={asked} title={name}>
      {(now) => (
        <EditForm key={`${of} ${clear}`} name={at} base={baseOf(first.current?.config ?? now)} latest={baseOf(now)} secrets={secrets(now)} revealed={clear} />
      )}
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
