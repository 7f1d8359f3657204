import { lazy, Suspense } from 'react';
import { changePassword } from '../api/session';
import { SaveDialog } from '../form/dialog';
import { TextField } from '../form/fields';
import { useForm, type Form } from '../form/form';
import { useT } from '../i18n';
import { reconnect } from './live';
import { useMe, useServer } from './server';

const PasswordImpact = lazy(async () => ({ default: (await import('../pages/access/passwordimpact')).PasswordImpact }));

const classes = [/\p{Ll}/u, /\p{Lu}/u, /\p{Nd}/u, /[^\p{Ll}\p{Lu}\p{Nd}]/u];
const maxBytes = 72;

interface NewPassword {
  password: string;
  again: string;
}

/** Returns a description of the password rules, a function that says why a password violates them, and the rules of NewPasswordFields. */
export function usePasswordRules() {
  const t = useT();
  const { minLength = 8, minClasses = 0 } = useServer().auth; // without a login policy, the minimum only catches mistakes
  const mixed = minClasses > 1 ? t.loginPolicy.needsClasses(minClasses) : '';
  const weak = (password: string) => {
    if ([...password].length < minLength) return t.login.tooShort(minLength);
    if (new TextEncoder().encode(password).length > maxBytes) return t.login.tooLong(maxBytes);
    return classes.filter((one) => one.test(password)).length < minClasses ? mixed : '';
  };
  return {
    hint: `${t.login.rules(minLength)} ${mixed}`.trim(),
    weak,
    newPasswordRules: ({ password, again }: NewPassword) => ({ password: weak(password), again: password !== again && t.login.differ }),
  };
}

/** A new password and its confirmation. The form must list both fields as raw. */
export function NewPasswordFields({ form, autoFocus }: { form: Form<NewPassword>; autoFocus?: boolean }) {
  const t = useT();
  const { hint } = usePasswordRules();
  return (
    <>
      <TextField form={form} name="password" type="password" autoComplete="new-password" label={t.login.next} hint={hint} autoFocus={autoFocus} />
      <TextField form={form} name="again" type="password" autoComplete="new-password" label={t.login.again} />
    </>
  );
}

export function PasswordDialog({ open, onClose }: { open: boolean; onClose: () => void }) {
  return open ? <PasswordForm onClose={onClose} /> : null;
}

function PasswordForm({ onClose }: { onClose: () => void }) {
  const t = useT();
  const { username } = useMe();
  const { newPasswordRules } = usePasswordRules();
  const form = useForm({
    initial: { old: '', password: '', again: '' },
    raw: ['old', 'password', 'again'],
    rules: (values) => ({ old: !values.old && t.login.currentMissing, ...newPasswordRules(values) }),
    params: { new: 'password' },
    // A password change replaces the session that opened the live update stream.
    save: ({ values }) => changePassword(values.old, values.password).then(reconnect),
    done: t.login.passwordChanged,
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={t.nav.password} description={t.login.passwordText} submit={t.common.save}>
      <TextField form={form} name="old" type="password" autoFocus autoComplete="current-password" label={t.login.current} />
      <NewPasswordFields form={form} />
      <Suspense>
        <PasswordImpact user={username} />
      </Suspense>
    </SaveDialog>
  );
}
