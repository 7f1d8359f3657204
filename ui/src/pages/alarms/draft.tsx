import { useState, type ChangeEvent, type InputHTMLAttributes } from 'react';
import { Field, Input, Select } from '../../ui/field';

/** Holds the string values of a form and binds input fields to them. */
export function useDraft<K extends string>(first: Record<K, string>) {
  const [edits, setEdits] = useState({});
  const draft: Record<K, string> = { ...first, ...edits };
  const bind = (name: K) => ({
    value: draft[name],
    onChange: (event: ChangeEvent<HTMLElement & { value: string }>) => setEdits({ ...edits, [name]: event.target.value }),
  });
  return {
    draft,
    bind,
    edited: Object.keys(edits).length > 0,
    line: (name: K, label: string, hint?: string | false, more?: InputHTMLAttributes<HTMLInputElement>) => (
      <Field label={label} hint={hint}>
        {(props) => <Input {...props} {...bind(name)} {...more} />}
      </Field>
    ),
    choice: (name: K, label: string, options: Record<string, string>, disabled = false) => (
      <Field label={label}>
        {(props) => (
          <Select {...props} {...bind(name)} disabled={disabled}>
            {Object.entries(options).map(([value, text]) => (
              <option key={value} value={value}>
                {text}
              </option>
            ))}
          </Select>
        )}
      </Field>
    ),
  };
}
