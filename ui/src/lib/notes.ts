// The config history has no fields for a job or, in Nacos, an approval, so the server writes both into the note.

type Noted = Partial<Record<'user' | 'address' | 'note' | 'approver', string>>;

/** Returns the addresses that failed if the change is a rollback by the guard. Every request has a user or an address. */
export const guardFailure = ({ user, address, note = '' }: Noted) =>
  user || address ? undefined : /^Rolled back by the guard: the new version failed on (.+)/.exec(note)?.[1];

/** Returns a change's note without the approval, which is shown separately. failedOn translates the guard's note. */
export function noteOf(change: Noted, failedOn: (addresses: string) => string): string {
  const { note = '', approver } = change;
  const failed = guardFailure(change);
  if (failed) return failedOn(failed);
  const suffix = `, approved by ${approver})`;
  return approver && note.endsWith(suffix) ? note.slice(0, -suffix.length).replace(/ ?\(draft \S+$/, '') : note;
}
