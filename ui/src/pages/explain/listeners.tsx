import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { CircleCheck, Radio } from 'lucide-react';
import { configKeys, listListeners } from '../../api/config';
import { within } from '../../app/everywhere';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { SearchInput, Select } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card } from '../../ui/page';
import { Blank } from '../../ui/states';
import { listenerColumns, Partial } from '../configs/listenerstab';

/** Lists the clients that lack a config. On request, or during a search, it lists all listeners. */
export function Listeners() {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const text = search.q ?? search.ip ?? '';
  const [q, setQ] = useTyped(text, (value) => change({ q: value || undefined, ip: undefined, page: undefined }));
  const state = search.state ?? (text ? 'all' : 'trouble');
  const asked = { namespaceId: within(ns, search), q: text, state: state === 'all' ? undefined : state, pageNo: page, pageSize: size };
  const query = useQuery({
    queryKey: configKeys.listeners(asked),
    queryFn: () => listListeners(asked),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
  return (
    <>
      <div className="mb-4 empty:hidden">
        <Partial nodes={query.data?.nodes} />
      </div>
      <Card flush>
        <div className="flex flex-wrap items-center gap-2 gutter border-b border-line py-3">
          <SearchInput data-filter label={t.why.findListener} value={q} onChange={setQ} className="w-full sm:w-80" />
          <Select aria-label={t.common.state} value={state} onChange={(event) => change({ state: event.target.value, page: undefined })} className="w-auto">
            <option value="trouble">{t.why.trouble}</option>
            <option value="all">{t.listeners.allStates}</option>
            {(['behind', 'missing', 'gray', 'current'] as const).map((one) => (
              <option key={one} value={one}>
                {t.why.states[one]}
              </option>
            ))}
          </Select>
        </div>
        <Listing
          label={t.why.listeners}
          query={query}
          needs="config"
          columns={listenerColumns(t, true)}
          rowKey={(row) => `${row.node} ${row.address} ${row.namespaceId} ${row.groupName} ${row.dataId}`}
          filtered={Boolean(text) || !['all', 'trouble'].includes(state)}
          onClear={() => change({ q: undefined, ip: undefined, state: 'all', page: undefined })}
          empty={
            state === 'trouble' ? (
              <Blank icon={CircleCheck} title={t.why.noTrouble}>
                <Button onClick={() => change({ state: 'all' })}>{t.why.showAll}</Button>
              </Blank>
            ) : (
              <Blank icon={Radio} title={t.listeners.none} text={t.listeners.noneText} />
            )
          }
        />
      </Card>
    </>
  );
}
