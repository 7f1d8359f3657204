import type { ComponentProps, InputHTMLAttributes, ReactNode, SelectHTMLAttributes, TextareaHTMLAttributes } from 'react';
import { Checkbox } from '../ui/choice';
import { cx } from '../ui/cx';
import { Area, Field, Input, Password, Select } from '../ui/field';
import { MetadataEditor } from '../ui/metadata';
import { useFieldErrors } from './errors';
import type { Form } from './form';
import type { Name, Pair } from './values';

/** The names of the fields of V that have the type T. */
type NameOf<V, T> = { [N in Name<V>]: V[N] extends T ? N : never }[Name<V>];

interface Bound<V, N = Name<V>> {
  form: Form<V>;
  name: N;
  label: ReactNode;
  hint?: ReactNode;
  className?: string | undefined;
}

type Native<Props> = Omit<Props, 'form' | 'name' | 'value' | 'onChange' | 'className'>;

/** A labeled control of any kind, with the errors of its field. */
export function FormField<V>({ form, name, label, hint, className, children }: Bound<V> & Pick<ComponentProps<typeof Field>, 'children'>) {
  const { error, conflicts } = useFieldErrors(form, name);
  return (
    <div className={cx('flex min-w-0 flex-col gap-2', conflicts.length > 0 && 'col-span-full', className)}>
      <Field label={label} hint={hint} error={error}>
        {children}
      </Field>
      {conflicts}
    </div>
  );
}

/** A single-line input. With type "password", it has a button that shows the text. */
export function TextField<V>({
  form,
  name,
  label,
  hint,
  className,
  type,
  ...rest
}: Bound<V, NameOf<V, string>> & Native<InputHTMLAttributes<HTMLInputElement>>) {
  return (
    <FormField {...{ form, name, label, hint, className }}>
      {(props) =>
        type === 'password' ? <Password {...props} {...rest} {...form.bind(name)} /> : <Input {...props} {...rest} type={type} {...form.bind(name)} />
      }
    </FormField>
  );
}

export function AreaField<V>({
  form,
  name,
  label,
  hint,
  className,
  ...rest
}: Bound<V, NameOf<V, string>> & Native<TextareaHTMLAttributes<HTMLTextAreaElement>>) {
  return <FormField {...{ form, name, label, hint, className }}>{(props) => <Area {...props} {...rest} {...form.bind(name)} />}</FormField>;
}

type SelectProps<V> = Bound<V, NameOf<V, string>> &
  Native<SelectHTMLAttributes<HTMLSelectElement>> & { options: readonly (readonly [value: string, label: string])[] };

export function SelectField<V>({ form, name, label, hint, className, options, ...rest }: SelectProps<V>) {
  return (
    <FormField {...{ form, name, label, hint, className }}>
      {(props) => (
        <Select {...props} {...rest} {...form.bind(name)}>
          {options.map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </Select>
      )}
    </FormField>
  );
}

/** Adds the errors of a field to controls that have their own labels. */
export function FieldGroup<V>({ form, name, className, children }: Omit<Bound<V>, 'label' | 'hint'> & { children: ReactNode }) {
  const { error, conflicts } = useFieldErrors(form, name);
  return (
    <div className={cx('flex min-w-0 flex-col gap-1', className)}>
      {children}
      {error && (
        <p role="alert" className="text-xs text-bad">
          {error}
        </p>
      )}
      {conflicts}
    </div>
  );
}

export function CheckField<V>({ form, name, label, hint, className, disabled = false }: Bound<V, NameOf<V, boolean>> & { disabled?: boolean }) {
  return (
    <FieldGroup {...{ form, name, className }}>
      <Checkbox checked={form.typed[name] as boolean} onChange={(on) => form.set(name, on as V[typeof name])} label={label} disabled={disabled} />
      {hint && <p className="pl-6 text-xs text-fg-3">{hint}</p>}
    </FieldGroup>
  );
}

type PairsProps<V> = Omit<Bound<V, NameOf<V, Pair[]>>, 'label' | 'hint'> & Pick<ComponentProps<typeof MetadataEditor>, 'label' | 'source'>;

/** Edits key-value pairs. Check them with the rule distinctKeys. */
export function PairsField<V>({ form, name, className, ...rest }: PairsProps<V>) {
  return (
    <FieldGroup {...{ form, name, className }}>
      <MetadataEditor {...rest} pairs={form.typed[name] as Pair[]} onChange={(pairs) => form.set(name, pairs as V[typeof name])} />
    </FieldGroup>
  );
}
