import { useState } from 'react';
import { changePassword } from '../api/session';
import { useT } from '../i18n';
import { FormDialog } from '../ui/dialog';
import { Field, Password } from '../ui/field';
import { reconnect } from './live';
import { useAction } from './mutate';
import { useServer } from './server';

const classes = [/\p{Ll}/u, /\p{Lu}/u, /\p{Nd}/u, /[^\p{Ll}\p{Lu}\p{Nd}]/u];

/** Returns a description of the password rules, and a function that says why a password violates them. */
export function usePasswordRules(): { hint: string; weak: (password: string) => string } {
  const t = useT();
  const { minLength = 8, minClasses = 0 } = useServer().auth; // without a login policy, the minimum only catches mistakes
  const mixed = minClasses > 1 ? t.loginPolicy.needsClasses(minClasses) : '';
  return {
    hint: `${t.login.rules(minLength)} ${mixed}`.trim(),
    weak: (password) => {
      if ([...password].length < minLength) return t.login.tooShort(minLength);
      return classes.filter((one) => one.test(password)).length < minClasses ? mixed : '';
    },
  };
}

export function PasswordDialog({ open, onClose }: { open: boolean; onClose: () => void }) {
  return open ? <PasswordForm onClose={onClose} /> : null;
}

function PasswordForm({ onClose }: { onClose: () => void }) {
  const t = useT();
  const { hint, weak } = usePasswordRules();
  const [old, setOld] = useState('');
  const [next, setNext] = useState('');
  const [again, setAgain] = useState('');
  // A password change replaces the session that opened the live update stream.
  const save = useAction({ run: () => changePassword(old, next).then(reconnect), done: t.login.passwordChanged, then: onClose });
  const why = !old ? t.login.currentMissing : weak(next) || (next !== again && t.login.differ);
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.nav.password}
      description={t.login.passwordText}
      submit={t.common.save}
      busy={save.isPending}
      why={why}
      onSubmit={() => save.mutate()}
    >
      <Field label={t.login.current}>
        {(props) => <Password {...props} autoFocus autoComplete="current-password" value={old} onChange={(event) => setOld(event.target.value)} />}
      </Field>
      <Field label={t.login.next} hint={hint}>
        {(props) => <Password {...props} autoComplete="new-password" value={next} onChange={(event) => setNext(event.target.value)} />}
      </Field>
      <Field label={t.login.again} error={again !== '' && next !== again && t.login.differ}>
        {(props) => <Password {...props} autoComplete="new-password" value={again} onChange={(event) => setAgain(event.target.value)} />}
      </Field>
    </FormDialog>
  );
}
