import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { useState, type ReactNode } from 'react';
import type { ChangeEvent } from '../../api/changes';
import { configKeys, getVersion, receivedContent } from '../../api/config';
import { useT } from '../../i18n';
import { absolute } from '../../lib/time';
import { Button } from '../../ui/button';
import { CodeDiff } from '../../ui/code/lazy';
import { linkLook } from '../../ui/link';
import { Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { differences, isConfig, isSet, type Row } from './rows';
import { sentence, valueText } from './sentence';
import { useWords } from './words';

const unfolded = 3; // events expanded initially; each diff creates two editors
const maxFields = 50;

function ConfigDiff({ event: { subject, nid = '' } }: { event: ChangeEvent }) {
  const words = useT().changes;
  const at = { ns: subject.namespaceId ?? '', group: subject.groupName ?? '', dataId: subject.name ?? '' };
  const query = useQuery({ queryKey: configKeys.version(at, nid), queryFn: () => getVersion(at, nid) });
  return (
    <Loaded query={query} rows={3}>
      {(version) => (
        <CodeDiff masks {...receivedContent(version)} type={version.type || 'text'} beforeTitle={words.before} afterTitle={words.after} className="max-h-80" />
      )}
    </Loaded>
  );
}

function Fields({ event }: { event: ChangeEvent }) {
  const words = useT().changes;
  const all = differences(event);
  const changed = all.slice(0, maxFields).map(
    ({ field, was, now }) =>
      [
        words.fields[field] ?? field,
        <>
          <del className="text-bad">{valueText(was, words)}</del> <span aria-hidden>→</span> <ins className="text-ok no-underline">{valueText(now, words)}</ins>
        </>,
      ] as const,
  );
  const items = [...changed, ...Object.entries(event.params ?? {})];
  return (
    <>
      {items.length > 0 && (
        <div className="[&_dl]:grid-cols-[fit-content(50%)_minmax(0,1fr)]">
          <Facts items={items} />
        </div>
      )}
      {all.length > maxFields && <p className="text-fg-3">{words.moreFields(all.length - maxFields)}</p>}
    </>
  );
}

const pages: Record<string, string> = {
  zone: '/dns',
  switch: '/cluster/switches',
  namespace: '/namespaces',
  protection: '/namespaces',
  'reviewed namespace': '/namespaces',
  user: '/access/users',
  role: '/access/roles',
  permission: '/access/permissions',
  receiver: '/alarms',
  silence: '/alarms',
};

// Returns a link to the page of an event's subject.
function linkTo(event: ChangeEvent, text: string): ReactNode {
  const { kind, namespaceId: ns = '', groupName: group = '', name = '', part } = event.subject;
  const className = `${linkLook} inline-flex min-h-6 items-center self-start`;
  const requestId = kind === 'draft' ? event.after && name : isSet(event) && part;
  if (requestId)
    return (
      <Link to="/ns/$ns/drafts/$name" params={{ ns, name: requestId }} className={className}>
        {text}
      </Link>
    );
  if (isConfig(event) && event.action === 'delete' && !part)
    return (
      <Link to="/changes" search={{ ns, show: 'deleted', q: name }} className={className}>
        {text}
      </Link>
    );
  if (kind === 'config' || kind === 'description')
    return (
      <Link to="/ns/$ns/configs/$group/$name" params={{ ns, group, name }} search={event.nid ? { tab: 'history', v: event.nid } : {}} className={className}>
        {text}
      </Link>
    );
  const page = pages[kind];
  if (page)
    return (
      <Link to={page} className={className}>
        {text}
      </Link>
    );
  return (
    ns &&
    group &&
    name && (
      <Link to="/ns/$ns/services/$group/$name" params={{ ns, group, name }} className={className}>
        {text}
      </Link>
    )
  );
}

/** Shows the before and after states of everything that an operation changed, and its origin. */
export function Details({ row }: { row: Row }) {
  const words = useWords();
  const [count, setCount] = useState(unfolded);
  const { head } = row;
  const all = [...row.configs, ...row.events.filter((event) => !isSet(event) || !row.configs.length)];
  return (
    <div className="flex min-w-0 flex-col gap-3 pt-2 pb-1 text-sm wrap-anywhere">
      {all.slice(0, count).map((event) => (
        <div key={event.id} className="flex min-w-0 flex-col gap-1.5">
          {(all.length > 1 || event !== head) && <p className="font-medium">{sentence(event, words)}</p>}
          {event.nid && !event.attributes ? !event.promoted && <ConfigDiff event={event} /> : <Fields event={event} />}
          {isSet(event) && <p>{event.configs?.map((one) => `${one.groupName}/${one.dataId}`).join(', ')}</p>}
          {linkTo(event, words.goTo)}
        </div>
      ))}
      {all.length > count && (
        <Button className="self-start" onClick={() => setCount(count + 10)}>
          {words.showMore(all.length - count)}
        </Button>
      )}
      <p className="text-xs text-fg-3">{[absolute(head.at), head.subject.groupName, head.address, head.call ?? head.job].filter(Boolean).join(' · ')}</p>
    </div>
  );
}
