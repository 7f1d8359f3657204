import { Activity, Bell, Boxes, Cable, FileCog, History, KeyRound, Layers, Network, Signpost, Split, type LucideIcon } from 'lucide-react';
import type { AccountsIdentity, ConsoleCapabilities, LivePending } from '../api/generated';
import type { Dictionary } from '../i18n/dictionary';
import type { Search } from './query';
import { may, mayGlobal, ownsSome, seenIn } from './server';

export type PlaceId = keyof Dictionary['nav']['places'];

/** A badge with the number of items that need attention, and its description. */
export interface Count {
  n: number;
  level: 'bad' | 'warn' | 'info';
  text: string;
}

/** A navigation destination. */
export interface Place {
  id: PlaceId;
  to: string;
  search?: Search;
  text: string;
  /** The key that navigates here when pressed after "g". */
  letter?: string;
  count?: Count | undefined;
}

/** A sidebar entry. It links to its first view. */
export interface Entry {
  text: string;
  icon: LucideIcon;
  /** The views in the row above the entry's pages. */
  views: Place[];
  /** Additional tabs, filters and pages, which the command palette and shortcuts can also reach. */
  more: Place[];
}

function counts(t: Dictionary, pending: LivePending | undefined): Record<'firing' | 'waiting', Count | undefined> {
  const { errors = 0, warnings = 0, waiting = 0 } = pending ?? {};
  return {
    firing: errors + warnings ? { n: errors + warnings, level: errors ? 'bad' : 'warn', text: t.nav.firing(errors + warnings) } : undefined,
    waiting: waiting ? { n: waiting, level: 'info', text: t.nav.waiting(waiting) } : undefined,
  };
}

/** Returns the filters of the Changes page that the user can access. */
export function changeFilters(me: AccountsIdentity, has: ConsoleCapabilities) {
  const seen = seenIn(me);
  return {
    all: me.admin || seen.length > 0,
    deleted: has.modules.config && (me.admin || seen.some((ns) => may(me, ns, 'config', 'r'))),
    audit: Boolean(has.features.audit) && mayGlobal(me, 'audit', 'r'),
  };
}

/** The namespaces that the navigation's links open. */
export interface Destination {
  ns: string;
  /** The namespace that Changes opens with, or undefined for all namespaces. */
  selected: string | undefined;
  /** The header shows all namespaces, so lists open with all of them too. */
  everywhere: boolean;
}

/** Returns the sidebar entries, omitting features that the server lacks and pages that the user cannot access. */
export function navigation(
  t: Dictionary,
  me: AccountsIdentity,
  has: ConsoleCapabilities,
  { ns, selected, everywhere }: Destination,
  pending?: LivePending,
): Entry[] {
  const at = `/ns/${encodeURIComponent(ns)}`;
  const config = has.modules.config && may(me, ns, 'config', 'r');
  const naming = has.modules.naming && may(me, ns, 'naming', 'r');
  const reads = (area: Parameters<typeof mayGlobal>[1]) => mayGlobal(me, area, 'r');
  const filters = changeFilters(me, has);
  const { firing, waiting } = counts(t, pending);
  // The badge counts change requests in all namespaces, so its link must show all of them.
  const waits: Search = !config || pending?.approvals.some((one) => one.namespaceId !== ns) ? { in: 'all' } : {};
  const scope: Search = everywhere ? { in: 'all' } : {};
  const place = (shown: boolean, id: PlaceId, to: string, rest: Partial<Place> = {}): Place[] => (shown ? [{ id, to, text: t.nav.places[id], ...rest }] : []);
  const entry = (text: string, icon: LucideIcon, views: Place[][], more: Place[][] = []): Entry => ({ text, icon, views: views.flat(), more: more.flat() });
  // While DNS is off, its page has no sidebar entry. The command palette still finds it.
  const dns = place(has.modules.naming && me.admin, 'dns', '/dns');
  return [
    entry(t.nav.overview, Activity, [place(true, 'overview', '/overview', { letter: 'o' })]),
    entry(
      t.nav.services,
      Boxes,
      [
        place(naming, 'services', `${at}/services`, { search: scope, letter: 's' }),
        place(naming, 'instances', `${at}/instances`, { search: scope, letter: 'i' }),
        place(naming, 'topology', `${at}/topology`, { letter: 't' }),
      ],
      [
        place(naming, 'sla', `${at}/services`, { search: { view: 'sla' } }),
        place(naming, 'owners', `${at}/services`, { search: { view: 'owners' } }),
        has.features.dns ? [] : dns,
      ],
    ),
    entry(
      t.nav.configs,
      FileCog,
      [place(config, 'configs', `${at}/configs`, { search: scope, letter: 'c' }), place(config, 'keys', '/keys'), place(config, 'compare', '/compare')],
      [place(has.modules.config && may(me, ns, 'config', 'w'), 'import', `${at}/import`)],
    ),
    entry(t.nav.traffic, Split, [
      place(naming || config, 'traffic', `${at}/traffic`),
      place(config, 'rules', `${at}/rules`),
      place(naming || config, 'callers', `${at}/callers`),
    ]),
    entry(
      t.nav.clients,
      Cable,
      [
        place(naming || config, 'clients', `${at}/clients`, { search: scope }),
        place(config, 'listeners', `${at}/clients`, { search: { ...scope, view: 'listeners' }, letter: 'l' }),
        place((naming || config) && reads('cluster'), 'loudest', `${at}/clients`, { search: { view: 'loudest' } }),
      ],
      [place(naming || config, 'samples', `${at}/samples`)],
    ),
    entry(t.nav.dns, Signpost, [has.features.dns ? dns : []]),
    entry(
      t.nav.changes,
      History,
      [
        place(filters.all || filters.audit, 'changes', '/changes', { search: filters.all ? { ns: selected } : { show: 'audit' } }),
        place(config || Boolean(waiting), 'approvals', `${at}/drafts`, { search: waits, count: waiting }),
        place(ownsSome(me), 'timemachine', '/timemachine'),
      ],
      [
        place(config, 'history', '/changes', { search: { ns, kinds: 'config' }, letter: 'r' }),
        place(filters.deleted, 'recycle', '/changes', { search: { ns: selected, show: 'deleted' } }),
        place(filters.audit, 'audit', '/changes', { search: { show: 'audit' }, letter: 'a' }),
      ],
    ),
    entry(t.nav.alarms, Bell, [
      place(true, 'alarms', '/alarms', { count: firing }),
      place(ownsSome(me), 'silences', '/alarms', { search: { tab: 'silences' } }),
      place(true, 'thresholds', '/alarms', { search: { tab: 'thresholds' } }),
      place(me.admin, 'receivers', '/alarms', { search: { tab: 'receivers' } }),
      place(reads('settings'), 'doctor', '/cluster/doctor'),
    ]),
    entry(t.nav.namespaces, Layers, [place(true, 'namespaces', '/namespaces', { letter: 'm' })]),
    entry(t.nav.cluster, Network, [
      place(reads('cluster'), 'nodes', '/cluster/nodes', { letter: 'n' }),
      place(reads('cluster'), 'charts', '/cluster/charts'),
      place(me.admin, 'backups', '/backups'),
      place(reads('settings'), 'server', '/server'),
      place(has.modules.naming && reads('switches'), 'switches', '/cluster/switches'),
    ]),
    entry(
      t.nav.access,
      KeyRound,
      [
        place(ownsSome(me), 'teams', '/teams'),
        place(reads('users'), 'users', '/access/users', { letter: 'u' }),
        place(reads('users'), 'applications', '/access/applications'),
        place(me.loginRequired && Boolean(me.username), 'tokens', '/access/tokens'),
        place(me.loginRequired && Boolean(me.username), 'sessions', '/access/sessions'),
      ],
      [place(reads('roles'), 'roles', '/access/roles'), place(reads('permissions'), 'permissions', '/access/permissions')],
    ),
  ].filter((one) => one.views.length);
}

export const placesOf = (entry: Entry) => [...entry.views, ...entry.more];

// Removes the namespace ID from a path, so that a page matches in every namespace.
const pageOf = (path: string) => path.replace(/^\/ns\/[^/]+/, '/ns');

/**
 * Returns the entry that a path belongs to. The view is set only if the path is the view's own, not that of a subpage.
 * The query's tab or view parameter selects among views with the same path.
 */
export function locate(entries: Entry[], path: string, query: URLSearchParams): { entry: Entry | undefined; view: Place | undefined } {
  const page = pageOf(path);
  const selected = ({ search }: Place) => ['tab', 'view'].some((name) => search?.[name] === query.get(name));
  const matches = entries.filter((one) => placesOf(one).some(({ to }) => `${page}/`.startsWith(`${pageOf(to)}/`)));
  const entry = matches.find((one) => one.views.some(selected)) ?? matches[0];
  const views = entry?.views.filter(({ to }) => pageOf(to) === page) ?? [];
  return { entry, view: views.find(selected) ?? views[0] };
}
