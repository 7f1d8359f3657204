import { keepPreviousData, useInfiniteQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { ChevronRight, History, Undo2 } from 'lucide-react';
import { Fragment, useEffect, useState, type ReactNode } from 'react';
import { changesKey, listChanges, type Asked, type ChangeEvent } from '../../api/changes';
import { NamespaceName } from '../../app/namespace';
import { useAddress } from '../../app/query';
import { may, mayGlobal, owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { noteOf } from '../../lib/notes';
import { settings } from '../../lib/settings';
import { clock } from '../../lib/time';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Blank, Loaded, RowSkeleton, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { Details } from './details';
import { ShowOlder } from './older';
import { hasEvent, isConfig, isOfNamespace, isSet, rowsOf, undoable, type Row } from './rows';
import { summary } from './sentence';
import { SilentNodes } from './silent';
import { UndoDialog } from './undo';
import { useWords } from './words';

/** Loads the change history page by page. If span is set, it covers only the last span milliseconds. */
export function useChanges(asked: Asked, span?: number) {
  const query = useInfiniteQuery({
    queryKey: [...changesKey, 'list', asked, span],
    queryFn: ({ pageParam, signal }) =>
      listChanges(
        { ...asked, ...(span && { from: Date.now() - span }), without: asked.kinds ? undefined : asked.without, cursor: pageParam || undefined },
        signal,
      ),
    initialPageParam: '',
    getNextPageParam: (last) => last.next || undefined,
    placeholderData: keepPreviousData,
  });
  return { query, rows: rowsOf(query.data?.pages.flatMap((page) => page.items) ?? []) };
}

const dayOf = (at: number) =>
  new Intl.DateTimeFormat(settings.get().language === 'zh' ? 'zh-CN' : 'en-GB', {
    dateStyle: 'full',
    ...(settings.get().utc ? { timeZone: 'UTC' } : {}),
  }).format(at);

export const anchorOf = (row: Row) => `change-${row.head.id}`;

const isUndo = ({ note, call }: ChangeEvent) => note === 'undo' || call?.endsWith('/timeline/undo');

interface LineProps {
  row: Row;
  compact: boolean;
  everywhere: boolean;
  undone: boolean;
  box: ReactNode;
  onUndo: (() => void) | undefined;
}

function Line({ row, compact, everywhere, undone, box, onUndo }: LineProps) {
  const t = useT();
  const words = useWords();
  const [search] = useAddress();
  const [toggled, setOpen] = useState<boolean>();
  // The link in a change notification names the event to expand.
  const open = toggled ?? hasEvent(row, search.open);
  const { at, subject, approver } = row.head;
  const note = noteOf(row.head, t.guard.failedOn);
  const text = summary(row, words);
  const aside = [note !== 'undo' && note, approver && t.history.approvedBy(approver)].filter(Boolean).join(' · ');
  return (
    <li className="gutter border-b border-line py-1.5 last:border-b-0 focus-within:bg-hover">
      <div className="flex items-start gap-2 sm:gap-3">
        {!compact && <span className="flex h-7 w-4 shrink-0 items-center">{box}</span>}
        <button
          id={compact ? undefined : anchorOf(row)}
          type="button"
          aria-expanded={open}
          onClick={() => setOpen(!open)}
          className="flex min-h-7 min-w-0 flex-1 items-start gap-x-2 py-1 text-left text-sm"
        >
          {!compact && (
            <time dateTime={new Date(at).toISOString()} className="shrink-0 text-fg-2 tabular-nums max-sm:hidden">
              {clock(at)}
            </time>
          )}
          <ChevronRight size={14} aria-hidden className={cx('mt-[3px] shrink-0 text-fg-3', open && 'rotate-90')} />
          <span className="min-w-0 flex-1 wrap-anywhere">
            <span>{text}</span>{' '}
            {everywhere && subject.namespaceId && (
              <Badge>
                <NamespaceName id={subject.namespaceId} />
              </Badge>
            )}{' '}
            {isUndo(row.head) && <Badge level="info">{words.wasUndo}</Badge>}
            {aside && <span className="block text-xs text-fg-2">{aside}</span>}
            <span className={cx('block text-xs text-fg-3', !compact && 'sm:hidden')}>{compact ? <Time at={at} /> : clock(at)}</span>
          </span>
        </button>
        {undone && <span className="px-2 text-sm leading-7 text-fg-2">{words.undo.undone}</span>}
        {onUndo && (
          <Button writes look="ghost" icon={Undo2} className="h-7 px-2!" aria-label={words.undo.of(text)} onClick={onUndo}>
            {words.undo.one}
          </Button>
        )}
      </div>
      {open && <Details row={row} />}
    </li>
  );
}

interface RowsProps {
  changes: ReturnType<typeof useChanges>;
  everywhere: boolean;
  compact?: boolean | undefined;
  /** The maximum number of rows. If it is set, older rows cannot be loaded. */
  limit?: number | undefined;
  empty?: ReactNode;
}

/** Renders the rows from useChanges, with selection and undo. */
export function ChangeRows({ changes: { query, rows: all }, everywhere, compact = false, limit, empty }: RowsProps) {
  const t = useT();
  const words = useWords();
  const me = useMe();
  const [ticked, setTicked] = useState<ReadonlySet<string>>(new Set());
  const [undoing, setUndoing] = useState<Row[]>();
  const [undone, setUndone] = useState<string[]>([]); // event IDs
  const isUndone = (row: Row) => undoable(row).length > 0 && undoable(row).every((event) => undone.includes(event.id));
  const rows = all.slice(0, limit);
  // For subjects outside a namespace, only the server can decide whether the user may undo a change.
  const writable = (event: ChangeEvent) => {
    const { namespaceId, kind } = event.subject;
    if (isOfNamespace(event)) return kind === 'protection' ? owns(me, namespaceId) : mayGlobal(me, 'namespaces', 'w');
    return !namespaceId || may(me, namespaceId, isConfig(event) || isSet(event) || kind === 'description' ? 'config' : 'naming', 'w');
  };
  const open = new Set(rows.filter((row) => undoable(row).length > 0 && undoable(row).every(writable) && !isUndone(row)));
  // The Undo link of an incident or a notification opens the dialog once. The user still confirms the undo.
  const [search, change] = useAddress();
  const linked = search.undo ? [...open].find((row) => hasEvent(row, search.open)) : undefined;
  // biome-ignore lint/correctness/useExhaustiveDependencies: the rows are rebuilt on every render.
  useEffect(() => {
    if (!linked) return;
    setUndoing([linked]);
    change({ undo: undefined });
  }, [linked?.head.id]);
  const onUndone = (events: ChangeEvent[]) => {
    setTicked(new Set());
    // Undoing an undo puts earlier changes back into effect.
    setUndone([...(events.some(isUndo) ? [] : undone), ...events.map((event) => event.id)]);
    // A link to a change selects the seconds around it, which would hide the undo.
    if (search.open && search.to) change({ from: undefined, to: undefined, name: undefined, open: undefined });
  };
  const chosen = [...open].filter((row) => ticked.has(row.head.id));
  const tick = (id: string, on: boolean) => setTicked(new Set(on ? [...ticked, id] : [...ticked].filter((one) => one !== id)));
  const days = compact ? [] : rows.map((row) => dayOf(row.head.at));
  return (
    <>
      <Loaded query={query} shape={<RowSkeleton rows={Math.min(limit ?? 8, 8)} />}>
        {({ pages }) => (
          <>
            <SilentNodes pages={pages} />
            {pages[0]?.lacking && (
              <div className="gutter py-2">
                <Strip>{words.lacking(pages[0].lacking)}</Strip>
              </div>
            )}
            {!compact && open.size > 0 && (
              <div className="gutter sticky top-0 z-10 flex min-h-11 flex-wrap items-center justify-between gap-2 rounded-t-[inherit] border-b border-line bg-surface py-1.5">
                <Checkbox
                  checked={chosen.length === open.size || (chosen.length > 0 && 'indeterminate')}
                  onChange={(on) => setTicked(new Set(on ? [...open].map((row) => row.head.id) : []))}
                  label={chosen.length ? t.table.selected(chosen.length) : t.table.selectAll}
                />
                <Button
                  writes
                  look={chosen.length ? 'primary' : 'plain'}
                  icon={Undo2}
                  why={!chosen.length && words.undo.chooseFirst}
                  onClick={() => setUndoing(chosen)}
                >
                  {words.undo.chosen}
                </Button>
              </div>
            )}
            {!rows.length &&
              (limit || !query.hasNextPage) &&
              (empty ?? (compact ? <p className="gutter py-4 text-sm text-fg-2">{words.none}</p> : <Blank icon={History} title={words.none} />))}
            {rows.length > 0 && (
              <ol aria-label={words.list} aria-busy={query.isPlaceholderData}>
                {rows.map((row, i) => (
                  <Fragment key={row.head.id}>
                    {days[i] !== days[i - 1] && <li className="gutter bg-sunken py-1 text-xs font-medium text-fg-2">{days[i]}</li>}
                    <Line
                      row={row}
                      compact={compact}
                      everywhere={everywhere}
                      undone={isUndone(row)}
                      box={
                        open.has(row) && (
                          <Checkbox
                            quiet
                            checked={ticked.has(row.head.id)}
                            onChange={(on) => tick(row.head.id, on)}
                            label={t.table.select(summary(row, words))}
                          />
                        )
                      }
                      onUndo={open.has(row) ? () => setUndoing([row]) : undefined}
                    />
                  </Fragment>
                ))}
              </ol>
            )}
            {!limit && <ShowOlder query={query} />}
          </>
        )}
      </Loaded>
      {undoing && <UndoDialog rows={undoing} onClose={() => setUndoing(undefined)} onDone={onUndone} />}
    </>
  );
}

/** Lists changes as sentences, newest first, each with an Undo button. Without a namespace, it covers all namespaces. */
export function ChangeList({
  of,
  limit,
  compact,
  empty,
}: {
  of: { ns?: string; group?: string; name?: string; kinds?: string };
  limit?: number;
  compact?: boolean;
  empty?: string;
}) {
  const words = useT().changes;
  const changes = useChanges({ namespaceId: of.ns || undefined, groupName: of.group, name: of.name, kinds: of.kinds, without: 'login', limit: 100 });
  const more = limit !== undefined && (changes.rows.length > limit || changes.query.hasNextPage);
  return (
    <>
      <ChangeRows
        changes={changes}
        everywhere={!of.ns}
        compact={compact}
        limit={limit}
        empty={empty && <p className="gutter py-4 text-sm text-fg-2">{empty}</p>}
      />
      {more && (
        <p className="gutter border-t border-line py-2.5 text-sm">
          <Link to="/changes" search={of} className={linkLook}>
            {words.older}
          </Link>
        </p>
      )}
    </>
  );
}
