import { useState } from 'react';
import { createUser } from '../../api/access';
import { userNamesQuery } from '../../api/teams';
import { client } from '../../app/client';
import { usePasswordRules } from '../../app/password';
import { useT } from '../../i18n';
import { Field, Password } from '../../ui/field';

/** Provides password fields for the users that a form names but that do not exist, and a function that creates those users. */
export function useNewUsers(names: string[]) {
  const words = useT().teams;
  const { hint, weak } = usePasswordRules();
  const [passwords, setPasswords] = useState(new Map<string, string>());
  const passwordOf = (user: string) => passwords.get(user) ?? '';
  const unsafe = names.find((user) => weak(passwordOf(user)));
  return {
    why: unsafe && words.passwordMissing(unsafe, weak(passwordOf(unsafe))),
    create: async () => {
      for (const user of names) {
        await createUser(user, passwordOf(user));
        // If a later step fails, the next attempt must not create this user again.
        client.setQueryData<string[]>(userNamesQuery.queryKey, (known) => known && [...known, user]);
      }
    },
    fields: names.map((user) => (
      <Field key={user} label={words.passwordOf(user)} hint={`${words.willCreate(user)} ${hint}`} className="rounded-lg bg-sunken p-2 wrap-anywhere">
        {(props) => (
          <Password
            {...props}
            autoComplete="new-password"
            value={passwordOf(user)}
            onChange={(event) => setPasswords(new Map(passwords).set(user, event.target.value))}
          />
        )}
      </Field>
    )),
  };
}
