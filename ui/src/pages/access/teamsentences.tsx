import type { TeamRights, TeamTeam } from '../../api/generated';
import type { Level } from '../../api/teams';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { texts, useT } from '../../i18n';

/** Formats names as a localized list, truncating long lists. */
export function listed(names: string[], most = 12): string {
  const shown = names.length > most ? [...names.slice(0, most - 1), texts().teams.more(names.length - most + 1)] : names;
  return document.documentElement.lang === 'en' ? new Intl.ListFormat('en-GB').format(shown) : shown.join('、');
}

/** Returns a function that shows the team NAMESPACE_ID/NAME with its namespace's display name. */
export function useTeamTitles() {
  const namespaces = useNamespaces().data;
  const nameOf = useNamespaceNames();
  return (team: string) => {
    const id = namespaces?.find((one) => team.startsWith(`${one.namespace}/`))?.namespace;
    return id && nameOf(id) !== id ? `${nameOf(id)} › ${team.slice(id.length + 1)}` : team;
  };
}

function deeds({ config, naming, owner }: TeamRights): string {
  const { verbs, things, and, asOwners } = texts().teams;
  if (owner) return asOwners;
  const deed = (level: Level, what: string) => (level ? [verbs[level](what)] : []);
  return (config === naming ? deed(config, things.both) : [...deed(config, things.config), ...deed(naming, things.naming)]).join(and);
}

const weight = (one: TeamRights) => (one.owner ? 5 : one.config.length + one.naming.length);

/**
 * Describes a team's permissions in sentences, broadest first. otherTitle introduces the permissions that have no
 * description.
 */
export function Sentences({ team, otherTitle }: { team: Pick<TeamTeam, 'admin' | 'members' | 'rights' | 'other'>; otherTitle?: string }) {
  const t = useT();
  const words = t.teams;
  const nameOf = useNamespaceNames();
  const who = listed(team.members) || words.future;
  if (team.admin) return <p className="wrap-anywhere">{words.mayAll(who)}</p>;
  const places = new Map<string, string[]>();
  for (const one of team.rights.filter(weight).sort((a, b) => weight(b) - weight(a))) {
    places.set(deeds(one), [...(places.get(deeds(one)) ?? []), nameOf(one.namespaceId)]);
  }
  const clauses = [...places].map(([what, where]) => words.within(what, listed(where, Infinity))).join(words.then);
  return (
    <>
      <p className="wrap-anywhere">{clauses ? words.may(who, clauses) : team.other.length ? words.mayOther(who) : words.mayNothing(who)}</p>
      {team.other.length > 0 && (
        <div className="text-fg-2">
          {clauses && (otherTitle ?? words.alsoOther)}
          <ul>
            {team.other.map(({ resource, action }) => (
              <li key={`${resource} ${action}`} className="wrap-anywhere">
                <code className="font-mono text-xs">{resource}</code> · {t.access.actions[action as 'r'] ?? action}
              </li>
            ))}
          </ul>
        </div>
      )}
    </>
  );
}
