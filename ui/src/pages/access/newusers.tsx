// A form can name users who do not exist yet. It holds their passwords in the raw field passwords.
import { accessKeys, createUser, deleteUser, maxNameLength } from '../../api/access';
import { client } from '../../app/client';
import { usePasswordRules } from '../../app/password';
import type { Form } from '../../form/form';
import { atMost } from '../../form/rules';
import type { Pair } from '../../form/values';
import { useT } from '../../i18n';
import { Field, Password } from '../../ui/field';
import { valueAt, withPair } from './pairs';
import type { OnFailure } from './steps';

/** Returns the rule for the names and passwords of new users. */
export function useNewUsersRule() {
  const words = useT().teams;
  const { weak } = usePasswordRules();
  const problemOf = (user: string, password = '') => {
    const tooLong = atMost(user, maxNameLength);
    return tooLong ? `${user}: ${tooLong}` : weak(password) && words.passwordMissing(user, weak(password));
  };
  return (names: string[], passwords: Pair[]) => names.map((user) => problemOf(user, valueAt(passwords, user))).find(Boolean);
}

export async function createUsers(names: string[], passwords: Pair[], onFailure: OnFailure) {
  for (const user of names) {
    await createUser(user, valueAt(passwords, user) ?? '');
    onFailure(() => deleteUser(user).then(() => client.invalidateQueries({ queryKey: accessKeys.all })));
  }
}

/** Returns the props of the input for a new user's password. */
export const bindPassword = ({ typed, set }: Pick<Form<{ passwords: Pair[] }>, 'typed' | 'set'>, user: string) => ({
  autoComplete: 'new-password',
  value: valueAt(typed.passwords, user) ?? '',
  onChange: (event: { target: { value: string } }) => set('passwords', withPair(typed.passwords, user, event.target.value)),
});

export function NewUserFields({ form, names }: { form: Parameters<typeof bindPassword>[0]; names: string[] }) {
  const words = useT().teams;
  const { hint } = usePasswordRules();
  return names.map((user) => (
    <Field key={user} label={words.passwordOf(user)} hint={`${words.willCreate(user)} ${hint}`} className="rounded-lg bg-sunken p-2 wrap-anywhere">
      {(props) => <Password {...props} {...bindPassword(form, user)} />}
    </Field>
  ));
}
