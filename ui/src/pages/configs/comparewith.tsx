import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { ArrowLeftRight } from 'lucide-react';
import { useState } from 'react';
import { configKeys, getFull, queryConfigs, type ConfigName } from '../../api/config';
import type { ConfigsConfigOne } from '../../api/generated';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { useDebounced } from '../../lib/debounce';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { SearchInput, Select } from '../../ui/field';
import { Loaded } from '../../ui/states';
import { CopyDiff, KeyChoice, transferOf, useSideNames } from '../replace/copy';
import { NamespaceName } from '../replace/parts';
import { AttributeChanges } from './attributes';
import { closestFirst, stemOf } from './siblings';

// Searches all readable configs. Until the user types, it suggests configs with similar names.
function Picker({ config, onChoose }: { config: ConfigName; onChoose: (other: ConfigName) => void }) {
  const t = useT();
  const me = useMe();
  const { data: namespaces = [] } = useNamespaces();
  const nameOf = useNamespaceNames();
  const [namespaceId, setNamespaceId] = useState('');
  const [typed, setTyped] = useState('');
  const sought = useDebounced(typed.trim());
  const q = { namespaceId, q: sought || stemOf(config.dataId), pageNo: 1, pageSize: 200 };
  const query = useQuery({ queryKey: configKeys.list(q), queryFn: ({ signal }) => queryConfigs(q, signal), placeholderData: keepPreviousData });
  const found = closestFirst(config, query.data?.pageItems.map((row) => ({ ns: row.namespaceId, group: row.groupName, dataId: row.dataId })) ?? []);
  return (
    <>
      <div className="flex flex-wrap gap-2">
        <SearchInput autoFocus label={t.compare.search} value={typed} onChange={setTyped} className="min-w-48 flex-1" />
        <Select aria-label={t.common.namespace} value={namespaceId} onChange={(event) => setNamespaceId(event.target.value)} className="max-w-44">
          <option value="">{t.nav.everywhere}</option>
          {namespaces
            .filter((one) => may(me, one.namespace || 'public', 'config', 'r'))
            .map((one) => (
              <option key={one.namespace} value={one.namespace || 'public'}>
                {nameOf(one.namespace)}
              </option>
            ))}
        </Select>
      </div>
      <Loaded query={query} rows={3}>
        {({ totalCount }) => (
          <>
            <p role="status" className="text-sm text-fg-2">
              {totalCount > q.pageSize ? t.compare.narrow : sought ? t.compare.matches(found.length) : found.length ? t.compare.similar : t.compare.noSimilar}
            </p>
            <ul className="max-h-96 divide-y divide-line overflow-y-auto rounded-lg border border-line empty:hidden">
              {found.map((one) => (
                <li key={`${one.ns}/${one.group}/${one.dataId}`}>
                  <button type="button" onClick={() => onChoose(one)} className="w-full px-3 py-2 text-left wrap-anywhere -outline-offset-2 hover:bg-hover">
                    <span className="block text-sm font-medium">{one.dataId}</span>
                    <span className="block text-xs text-fg-2">
                      <NamespaceName id={one.ns} /> · {one.group}
                    </span>
                  </button>
                </li>
              ))}
            </ul>
          </>
        )}
      </Loaded>
    </>
  );
}

// The attributes of a config, in the form in which the server compares them.
const attributesOf = (config: ConfigsConfigOne): Record<string, string> => ({
  type: config.type || 'text',
  appName: config.appName?.trim() ?? '',
  tags: [...new Set(config.configTags?.split(',').filter(Boolean))].sort().join(','),
  desc: config.desc?.trim() ?? '',
});

const attributeChanges = (from: ConfigsConfigOne, to: ConfigsConfigOne) =>
  Object.entries(attributesOf(from))
    .map(([name, before]) => ({ name, before, after: attributesOf(to)[name]! }))
    .filter(({ before, after }) => before !== after);

function Comparison({ source, target, onDone }: { source: ConfigName; target: ConfigName; onDone: () => void }) {
  const t = useT();
  const transfer = transferOf(source, target);
  const names = useSideNames(transfer);
  const query = useQuery({ queryKey: ['compare', source, target], queryFn: () => Promise.all([getFull(source), getFull(target)]), gcTime: 0 });
  return (
    <Loaded query={query}>
      {([from, to]) => (
        <>
          <KeyChoice transfer={transfer} onDone={onDone} lockedText={{ format: t.compare.textOnly }} />
          <AttributeChanges changes={attributeChanges(to, from)} />
          <CopyDiff names={names} source={from.content} target={to.content} type={to.type || 'text'} />
        </>
      )}
    </Loaded>
  );
}

/** Compares a config with any other config, by keys and as text. */
export function CompareWith({ config, onClose }: { config: ConfigName; onClose: () => void }) {
  const t = useT();
  const [sides, setSides] = useState<{ source: ConfigName; target: ConfigName }>();
  return (
    <Dialog
      open
      onClose={onClose}
      size={sides ? 'full' : 'medium'}
      title={t.compare.open(config.dataId)}
      footer={
        sides && (
          <>
            <Button onClick={() => setSides(undefined)}>{t.compare.another}</Button>
            <Button icon={ArrowLeftRight} onClick={() => setSides({ source: sides.target, target: sides.source })}>
              {t.compare.swap}
            </Button>
          </>
        )
      }
    >
      {sides ? <Comparison {...sides} onDone={onClose} /> : <Picker config={config} onChoose={(source) => setSides({ source, target: config })} />}
    </Dialog>
  );
}
