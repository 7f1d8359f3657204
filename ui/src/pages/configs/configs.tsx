import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link, useNavigate } from '@tanstack/react-router';
import { Download, FilePlus, FileCog, Trash2, Upload } from 'lucide-react';
import { useState } from 'react';
import { configKeys, configList, exportAddress, listenerInterval, matching, queryConfigs } from '../../api/config';
import type { ConfigsConfigRow } from '../../api/generated';
import { isEverywhere, LookEverywhere } from '../../app/everywhere';
import { useAddress, usePath } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Button } from '../../ui/button';
import { buttonLink } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank } from '../../ui/states';
import { CloneDialog } from './clone';
import { configColumns } from './columns';
import { DeleteConfigs } from './delete';
import { useExport } from './export';
import { ConfigFilter, filterNames, isFiltered } from './filter';
import { LabelDialog } from './label';
import { Preview } from './preview';
import { SelectionBar, useSelection, type Chosen } from './selection';

export function ConfigsPage() {
  const t = useT();
  const me = useMe();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const navigate = useNavigate();
  const q = configList(ns, search);
  const { live } = useStore(settings);
  const query = useQuery({
    queryKey: configKeys.list(q),
    queryFn: ({ signal }) => queryConfigs(q, signal),
    placeholderData: keepPreviousData,
    // A search can be expensive, so the list polls only while it shows outdated clients.
    refetchInterval: ({ state }) => live && Boolean(state.data?.pageItems?.some((row) => row.behind > 0)) && listenerInterval,
  });
  const selection = useSelection(ns, search, query.data);
  const exporting = useExport(query.data?.masked);
  const [cloning, setCloning] = useState<Chosen>();
  const [labelling, setLabelling] = useState<Chosen>();
  const [deleting, setDeleting] = useState<Chosen>();
  const filtered = isFiltered(search);
  const everywhere = isEverywhere(search);
  const nsOf = (chosen: Chosen) => ('rows' in chosen && chosen.rows[0]?.namespaceId) || ns;
  const writes = may(me, ns, 'config', 'w');
  const clear = () => change({ ...Object.fromEntries(filterNames.map((name) => [name, undefined])), page: undefined });
  const newLink = (
    <Link to="/ns/$ns/configs/new" params={{ ns }} data-key="n" className={buttonLink('primary')}>
      <FilePlus size={15} aria-hidden />
      {t.configs.create}
    </Link>
  );
  const importLink = (
    <Link to="/ns/$ns/import" params={{ ns }} className={buttonLink()}>
      <Upload size={15} aria-hidden />
      {t.configs.import}
    </Link>
  );
  const deletedLink = (text: string, name?: string) =>
    (everywhere || may(me, ns, 'config', 'r')) && (
      <Link to="/changes" search={{ ...(!everywhere && { ns }), show: 'deleted', ...(name && { q: name }) }} className={buttonLink()}>
        <Trash2 size={15} aria-hidden />
        {text}
      </Link>
    );
  return (
    <>
      <PageHead
        title={t.configs.title}
        actions={
          <>
            {deletedLink(t.nav.places.recycle)}
            {!everywhere && (
              <Button
                icon={Download}
                why={query.isPending && t.states.loading}
                onClick={() => exporting.start(exportAddress(filtered ? { namespaceId: ns, query: true, ...matching(q) } : { namespaceId: ns }))}
              >
                {filtered ? t.configs.exportFound(query.data?.totalCount ?? 0) : t.configs.exportAll}
              </Button>
            )}
            {writes && importLink}
            {writes && newLink}
          </>
        }
      />
      <Card flush>
        <ConfigFilter facets={query.data?.facets} />
        <Listing
          label={t.configs.title}
          query={query}
          needs="config"
          columns={configColumns(t, everywhere, search.content, { onClone: (rows) => setCloning({ rows }), onDelete: (rows) => setDeleting({ rows }) })}
          rowKey={(row: ConfigsConfigRow) => row.id}
          nameOf={(row) => row.dataId}
          detail={(row) => <Preview ns={row.namespaceId || ns} row={row} />}
          filtered={filtered}
          onClear={clear}
          elsewhere={
            <>
              <LookEverywhere />
              {deletedLink(t.recycle.search, search.q ?? search.id)}
            </>
          }
          sort={{ by: search.sort ?? 'dataId', down: search.order === 'desc' }}
          onSort={({ by, down }) => change({ sort: by, order: down ? 'desc' : undefined, page: undefined })}
          selected={selection.selected}
          onSelect={selection.select}
          onOpen={(row) =>
            void navigate({
              to: '/ns/$ns/configs/$group/$name',
              params: { ns: row.namespaceId || ns, group: row.groupName, name: row.dataId },
              search: { find: search.content },
            })
          }
          empty={
            <Blank icon={FileCog} title={t.configs.none} text={t.configs.noneText}>
              {writes && newLink}
              {writes && importLink}
              <LookEverywhere />
            </Blank>
          }
        />
      </Card>
      <SelectionBar
        ns={ns}
        search={search}
        filtered={filtered}
        selection={selection}
        onExport={exporting.start}
        onClone={setCloning}
        onLabel={setLabelling}
        onDelete={setDeleting}
      />
      {exporting.dialog}
      {cloning && <CloneDialog ns={nsOf(cloning)} chosen={cloning} onClose={() => setCloning(undefined)} />}
      {labelling && (
        <LabelDialog
          ns={nsOf(labelling)}
          chosen={labelling}
          onClose={() => setLabelling(undefined)}
          onDone={() => {
            setLabelling(undefined);
            selection.clear();
          }}
        />
      )}
      {deleting && (
        <DeleteConfigs
          ns={nsOf(deleting)}
          chosen={deleting}
          onClose={() => setDeleting(undefined)}
          onDone={() => {
            setDeleting(undefined);
            selection.clear();
          }}
        />
      )}
    </>
  );
}
