// Converts the alarms of the API's lists into the entries that AlarmList shows.
import type { AccountsIdentity, AlarmView, LiveIncident, LiveProblem } from '../../api/generated';
import type { Overview } from '../../api/overview';
import { mayGlobal, server } from '../../app/server';
import { hasProvider } from '../../app/sso';
import type { Dictionary } from '../../i18n/dictionary';

/** An alarm from any source. It has a state only if it has fired. */
export interface Entry
  extends Pick<AlarmView, 'id' | 'condition' | 'severity' | 'title' | 'summary' | 'advice'>,
    Partial<Pick<AlarmView, 'state' | 'since' | 'ended' | 'notified' | 'silenced' | 'owner' | 'team' | 'possibleCause'>> {
  subject: { kind: string; namespaceId?: string; groupName?: string; name: string };
  /** The number of affected callers or clients. */
  affected?: number;
  /** Less urgent alarms about the same subject. */
  related?: Entry[];
  /** Set for a result of the doctor, whose advice is the only action. */
  check?: string;
}

const severities = { bad: 'error', warn: 'warning', info: 'note' } as const;
const wholeServer = { kind: 'node', name: '' };

function entryOf({ id, kind, severity, since, target, params }: LiveProblem, me: AccountsIdentity, t: Dictionary): Entry {
  const { condition, title = kind, summary = '', advice = '', silenced } = params;
  const setup = kind === 'setup_needed';
  return {
    id,
    condition: condition ?? kind,
    severity: severities[severity],
    subject: target ?? wholeServer,
    title,
    summary: setup && !me.loginRequired ? openSummary(t) : summary,
    advice: setup && hasProvider() ? t.overview.noLocalAdmin : advice,
    since,
    silenced: Boolean(silenced),
    ...(condition && { state: 'firing' as const }),
  };
}

/** Says who can use the console while it needs no login. */
function openSummary(t: Dictionary): string {
  return server.get()?.auth.localOnly ? t.overview.localOnly : t.overview.consoleOpen.summary;
}

/** The current alarms, worst first, with at most one about disabled authentication, for users who can enable it. */
export function currentEntries({ incidents }: Overview, me: AccountsIdentity, t: Dictionary): Entry[] {
  const all = incidents.map(
    ({ id, since, affected, possibleCause, problems: [worst, ...others] }: LiveIncident): Entry => ({
      ...entryOf(worst, me, t),
      id,
      since,
      affected,
      related: others.map((one) => entryOf(one, me, t)),
      ...(possibleCause && { possibleCause }),
    }),
  );
  const consoleOpen = !me.loginRequired && !server.get()?.features.dev && !all.some((one) => one.condition === 'setup_needed');
  const seesSettings = mayGlobal(me, 'settings', 'r');
  const shown = all.filter(({ condition }) => (condition === 'auth_open' ? seesSettings && !consoleOpen : condition !== 'public_secret' || seesSettings));
  if (!consoleOpen) return shown;
  return [
    ...shown.filter((one) => one.severity !== 'note'),
    { id: 'console', condition: 'console_open', severity: 'warning', subject: wholeServer, ...t.overview.consoleOpen },
    ...shown.filter((one) => one.severity === 'note'),
  ];
}
