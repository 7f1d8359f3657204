// The policy dialog grants access to individual users through two ordinary teams per namespace.
import { maxNameLength } from '../../api/access';
import type { TeamRights, TeamTeam } from '../../api/generated';
import { deleteTeam, saveTeam } from '../../api/teams';

/** The names that the user selected (true) or deselected (false). No other name gains or loses access. */
export type Picks = ReadonlyMap<string, boolean>;

export function picksBetween(before: string[], after: string[]): Picks {
  const changed = [...before, ...after].filter((name) => before.includes(name) !== after.includes(name));
  return new Map(changed.map((name) => [name, after.includes(name)]));
}

/** An unsaved change to the members of a team, which need not exist yet. */
export interface Staffing {
  name: string;
  rights: TeamRights;
  /** The members after saving. */
  members: string[];
  join: string[];
  leave: string[];
}

/** Approvers write services because they authorize the health path of a proposed guard. */
export const access = { developers: { config: 'rp', naming: 'r' }, approvers: { config: 'rw', naming: 'rw' } } as const;

/** Plans the team NAMESPACE/ROLE. If a team of that name has other permissions, it is left alone, and the name gets a number. */
export function planStaffing(teams: TeamTeam[], ns: string, role: keyof typeof access, picks: Picks): Staffing {
  const rights = { namespaceId: ns, ...access[role] };
  const names = Array.from({ length: teams.length + 2 }, (_, i) => {
    const suffix = i ? `/${role}-${i + 1}` : `/${role}`;
    const room = maxNameLength - suffix.length;
    return (ns.length > room ? `${ns.slice(0, room - 1)}~` : ns) + suffix;
  });
  const isExact = (one: TeamRights) => one.namespaceId === ns && one.config === rights.config && one.naming === rights.naming && !one.owner;
  const team = teams.find((one) => one.rights.length === 1 && one.rights.every(isExact) && !one.other.length && names.includes(one.name));
  const name = team?.name ?? names.find((free) => !teams.some((one) => one.name.toLowerCase() === free.toLowerCase()))!;
  const saved = team?.members ?? [];
  const join = [...picks.keys()].filter((user) => picks.get(user) && !saved.includes(user));
  const leave = saved.filter((user) => picks.get(user) === false);
  return { name, rights, join, leave, members: [...saved.filter((user) => !leave.includes(user)), ...join] };
}

export const isChanged = ({ join, leave }: Staffing) => join.length + leave.length > 0;

/** Saves the team, or deletes it if its last member leaves. */
export const saveStaffing = ({ name, rights, members, join, leave }: Staffing) =>
  members.length ? saveTeam(name, { join, leave, rights: [rights] }) : deleteTeam(name);

/** Returns the change that undoes a saved change. */
export const reversed = ({ members, join, leave, ...team }: Staffing): Staffing => ({
  ...team,
  members: [...members.filter((user) => !join.includes(user)), ...leave],
  join: leave,
  leave: join,
});

/** Reports whether a team already has the access of an approver. */
export const canApprove = (team: TeamTeam, ns: string) =>
  team.admin || team.rights.some((one) => one.namespaceId === ns && (one.owner || (one.config === 'rw' && one.naming === 'rw')));
