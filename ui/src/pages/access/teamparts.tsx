import type { ReactNode } from 'react';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Field } from '../../ui/field';
import { ComboBox } from '../../ui/picker';

/** A titled section of a long dialog. */
export function Part({ title, hint, children }: { title: string; hint?: string; children: ReactNode }) {
  return (
    <fieldset className="flex min-w-0 flex-col gap-2 text-sm">
      <legend className="mb-1 font-semibold">{title}</legend>
      {hint && <p className="text-xs text-fg-3">{hint}</p>}
      {children}
    </fieldset>
  );
}

/** The options of a select for a team's access level. */
export function LevelOptions({ kind }: { kind: 'config' | 'naming' }) {
  const { levels } = useT().teams;
  return (['', 'r', 'rp', 'rw'] as const)
    .filter((one) => one !== 'rp' || kind === 'config')
    .map((one) => (
      <option key={one} value={one}>
        {levels[one || 'none']}
      </option>
    ));
}

interface AdderProps {
  label: string;
  hint: string;
  error?: string | false;
  /** The suggestions, as pairs of value and title. */
  known: [string, string][];
  text: string;
  onText: (text: string) => void;
  onAdd: (text: string) => void;
}

/** An input for an existing or new name. Enter adds the name without submitting the form. */
export function Adder({ label, hint, error, known, text, onText, onAdd }: AdderProps) {
  const t = useT();
  const add = () => {
    if (error || !text.trim()) return;
    onAdd(text.trim());
    onText('');
  };
  return (
    <Field label={label} hint={hint} error={error}>
      {(props) => (
        <div className="flex gap-2">
          <ComboBox
            {...props}
            options={known.map(([value, title]) => ({ value, label: title || value }))}
            value={text}
            onChange={(event) => onText(event.target.value)}
            onKeyDown={(event) => {
              if (event.key !== 'Enter') return;
              event.preventDefault();
              add();
            }}
          />
          <Button onClick={add}>{t.common.add}</Button>
        </div>
      )}
    </Field>
  );
}
