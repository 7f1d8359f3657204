import { Copy, Download, Tags, Trash2 } from 'lucide-react';
import { maxPlanned } from '../../api/bulk';
import { configList, exportAddress, matching } from '../../api/config';
import type { ConfigsConfigRow, ConfigsConfigsPage } from '../../api/generated';
import { isEverywhere } from '../../app/everywhere';
import { useKept, type Search } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';

/** The target of a bulk action: the given configs, or all configs that match the list's filter. */
export type Chosen = { rows: ConfigsConfigRow[] } | { all: number; filter: ReturnType<typeof matching> };

export const countOf = (chosen: Chosen) => ('rows' in chosen ? chosen.rows.length : chosen.all);

interface Kept {
  /** Identifies the list that the selection belongs to. Any other list starts with an empty selection. */
  of: string;
  rows: ReadonlyMap<string, ConfigsConfigRow>;
  /** True if all matches on all pages are selected. */
  all: boolean;
}

/** Tracks the selection across the pages of the list, and restores it when the user navigates back. */
export function useSelection(ns: string, search: Search, page: ConfigsConfigsPage | undefined) {
  const [kept, keep] = useKept<Kept>('configs', { of: '', rows: new Map(), all: false });
  const { pageNo: _page, pageSize: _size, sort: _sort, order: _order, ...list } = configList(ns, search);
  const of = JSON.stringify(list);
  const here = new Map(page?.pageItems.map((row) => [row.id, row]));
  const rows = kept.of === of ? kept.rows : new Map<string, ConfigsConfigRow>();
  const total = page?.totalCount ?? 0;
  const all = kept.of === of && kept.all && total > 0;
  return {
    all,
    total,
    rows: [...rows.values()].map((row) => here.get(row.id) ?? row),
    onPage: [...rows.keys()].filter((id) => here.has(id)).length,
    /** True if every row on this page is selected and other pages have more. */
    whole: !isEverywhere(search) && here.size > 0 && here.size < total && [...here.keys()].every((id) => rows.has(id)),
    selected: all ? new Set(here.keys()) : new Set(rows.keys()),
    select: (ids: ReadonlySet<string>) =>
      keep({ of, all: false, rows: new Map([...ids].flatMap((id) => ((here.get(id) ?? rows.get(id)) ? [[id, (here.get(id) ?? rows.get(id))!]] : []))) }),
    selectAll: () => keep({ of, rows, all: true }),
    clear: () => keep({ of, rows: new Map(), all: false }),
  };
}

interface Props {
  ns: string;
  search: Search;
  filtered: boolean;
  selection: ReturnType<typeof useSelection>;
  onExport: (address: string) => void;
  onClone: (chosen: Chosen) => void;
  onLabel: (chosen: Chosen) => void;
  onDelete: (chosen: Chosen) => void;
}

/** The bulk actions for the selected configs. */
export function SelectionBar({ ns, search, filtered, selection, onExport, onClone, onLabel, onDelete }: Props) {
  const t = useT();
  const me = useMe();
  const { all, total, rows, onPage, whole } = selection;
  if (!all && !rows.length) return null;
  // Computed on demand, because the filter depends on the current time.
  const chosen = (): Chosen => (all ? { all: total, filter: matching(configList(ns, search)) } : { rows });
  const save = () =>
    onExport(
      exportAddress(
        all
          ? { namespaceId: ns, query: true, ...matching(configList(ns, search)) }
          : { namespaceId: rows[0]?.namespaceId || ns, ids: rows.map((row) => row.id).join(',') },
      ),
    );
  const mixed = new Set(rows.map((row) => row.namespaceId)).size > 1 && t.byKey.oneNamespace; // a plan or an archive covers only one namespace
  const many = mixed || ((all ? total : rows.length) > maxPlanned && t.bulk.most(maxPlanned));
  const writes = all ? may(me, ns, 'config', 'w') : rows.every((row) => row.may !== 'r');
  const why = (!writes && t.configs.mayNot) || many;
  const count = all ? t.table.allSelected(total) : t.table.selected(rows.length);
  return (
    <div
      role="toolbar"
      aria-label={count}
      className="sticky bottom-3 z-20 mx-auto mt-3 flex w-fit max-w-full flex-wrap items-center gap-2 rounded-xl border border-line bg-raised px-3 py-2 shadow-pop"
    >
      <span aria-live="polite" className="px-1 text-sm font-medium">
        {count}
        {!all && onPage < rows.length && <span className="font-normal text-fg-2"> {t.table.elsewhere(rows.length - onPage)}</span>}
      </span>
      {!all && whole && (
        <Button look="ghost" className="text-accent-text" onClick={selection.selectAll}>
          {filtered ? t.table.selectMatching(total) : t.configs.selectEvery(total)}
        </Button>
      )}
      <Button icon={Download} why={mixed} onClick={save}>
        {t.configs.export}
      </Button>
      <Button icon={Copy} why={many} onClick={() => onClone(chosen())}>
        {t.configs.clone}
      </Button>
      <Button writes icon={Tags} why={why} onClick={() => onLabel(chosen())}>
        {t.configs.label}
      </Button>
      <Button writes icon={Trash2} why={why} onClick={() => onDelete(chosen())}>
        {t.common.delete}
      </Button>
      <Button look="ghost" onClick={selection.clear}>
        {t.common.clear}
      </Button>
    </div>
  );
}
