import type { ComponentProps } from 'react';
import { FormDialog } from '../ui/dialog';
import { FormError } from './errors';
import type { Form } from './form';

type Props<V> = Omit<ComponentProps<typeof FormDialog>, 'open' | 'busy' | 'onSubmit'> & { form: Form<V> };

/** A dialog that submits a form, and shows its errors. why is a further reason why it cannot be submitted. */
export function SaveDialog<V>({ form, why, children, ...rest }: Props<V>) {
  return (
    <FormDialog open sticky={form.isEdited} {...rest} why={why || form.why} busy={form.busy} onSubmit={form.submit}>
      {children}
      <FormError form={form} />
    </FormDialog>
  );
}
