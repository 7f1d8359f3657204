import type { InputHTMLAttributes } from 'react';
import { Field, Input } from '../../ui/field';

interface Props extends Omit<InputHTMLAttributes<HTMLInputElement>, 'onChange'> {
  label: string;
  hint?: string | undefined;
  onChange: (value: string) => void;
}

/** A labeled single-line input for names, addresses and numbers. */
export function TextField({ label, hint, onChange, className, ...rest }: Props) {
  return (
    <Field label={label} hint={hint && <span className="wrap-anywhere">{hint}</span>} className={className}>
      {(props) => <Input {...props} {...rest} autoCapitalize="none" className="font-mono" onChange={(event) => onChange(event.target.value)} />}
    </Field>
  );
}
