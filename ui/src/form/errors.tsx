import { useLayoutEffect, useState } from 'react';
import { useT } from '../i18n';
import { errorText, fieldErrorText } from '../i18n/errors';
import { Button } from '../ui/button';
import { Strip } from '../ui/states';
import { Overtaken, type Form } from './form';
import type { Conflict, Name } from './values';

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

/** Shows both values of a conflict. If name is set, it names the field. */
export function ConflictNote<V>({ form, conflict, name }: { form: Form<V>; conflict: Conflict; name?: string }) {
  const t = useT();
  const text = (value: unknown) => {
    if (typeof value === 'boolean') return value ? t.common.on : t.common.off;
    if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return text(value.join(', '));
    if (value === undefined || value === null || value === '') return t.form.blank;
    return t.form.quoted(typeof value === 'object' ? JSON.stringify(value) : String(value));
  };
  const subject = [name, conflict.key].filter(Boolean).join(' › ');
  return (
    <div role="alert" ref={reveal}>
      <Strip action={<Button onClick={() => form.acceptTheirs(conflict)}>{t.form.useTheirs}</Button>}>
        {subject && <span className="font-medium">{subject}: </span>}
        {t.form.conflict(text(conflict.theirs), text(conflict.mine))}
      </Strip>
    </div>
  );
}

/** Marks a field as shown, and returns its error message and its conflicts. */
export function useFieldErrors<V>(form: Form<V>, name: Name<V>) {
  const { shown } = form;
  useLayoutEffect(() => {
    shown.add(name);
    return () => void shown.delete(name);
  }, [shown, name]);
  return {
    error: form.problemOf(name) ?? (form.errorField === name && fieldErrorText(form.error)),
    conflicts: form.conflicts.filter((one) => one.field === name).map((one) => <ConflictNote key={one.key ?? ''} form={form} conflict={one} />),
  };
}

/** Shows the errors of a form that belong to none of its visible fields. Place it after the fields. */
export function FormError<V>({ form }: { form: Form<V> }) {
  const { error, errorField, conflicts, shown } = form;
  const [visible, setVisible] = useState('');
  useLayoutEffect(() => setVisible([...shown].join())); // the fields' effects have run by now
  const isShown = (name: string | undefined) => name !== undefined && visible.split(',').includes(name);
  if (error instanceof Overtaken)
    return conflicts
      .filter((one) => !isShown(one.field))
      .map((one) => <ConflictNote key={`${one.field} ${one.key}`} form={form} conflict={one} name={one.field} />);
  if (!error || isShown(errorField)) return null;
  return (
    <div role="alert" className="whitespace-pre-line" ref={reveal}>
      <Strip tone="bad">{errorText(error)}</Strip>
    </div>
  );
}
