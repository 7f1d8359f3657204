import { ChevronsUpDown, TriangleAlert } from 'lucide-react';
import { Popover } from 'radix-ui';
import { useId, useState, type ButtonHTMLAttributes, type InputHTMLAttributes, type KeyboardEvent } from 'react';
import { useT } from '../i18n';
import { Button } from './button';
import { Checkbox } from './choice';
import { cx } from './cx';
import { Input, SearchInput } from './field';

export interface Option {
  value: string;
  label: string;
}

export const optionsOf = (names: string[] | undefined): Option[] | undefined => names && [...new Set(names)].map((value) => ({ value, label: value }));

const maxListed = 200; // typing finds the rest

const matching = (options: Option[], text: string) =>
  options.filter(({ value, label }) => `${value} ${label}`.toLowerCase().includes(text.toLowerCase())).slice(0, maxListed);

/** Moves the focus between a search field and its results with the arrow keys. */
export function moveFocus(event: KeyboardEvent<HTMLElement>) {
  if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return;
  const stops = [...event.currentTarget.querySelectorAll<HTMLElement>('input:not([aria-hidden]), [data-option], [role=checkbox]')];
  const next = stops.indexOf(document.activeElement as HTMLElement) + (event.key === 'ArrowDown' ? 1 : -1);
  stops[(next + stops.length) % stops.length]?.focus();
  event.preventDefault();
}

interface PickerProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, 'value' | 'onChange'> {
  /** The existing values, or undefined if they are not known. */
  options: Option[] | undefined;
  value: string[];
  onChange: (value: string[]) => void;
  /** Describes an empty selection. Defaults to "All". */
  placeholder?: string;
  /** Also accepts a typed value, such as a pattern or a user who has not logged in yet. */
  custom?: boolean;
}

/** Selects any number of options. A selected value that does not exist is marked, and stays selected until the user removes it. */
export function Picker({ options, value, onChange, placeholder, custom, className, ...rest }: PickerProps) {
  const t = useT();
  const summary = useId();
  const [typed, setTyped] = useState('');
  const text = typed.trim();
  const unlisted = value.filter((one) => !options?.some((option) => option.value === one));
  const broken = options && !custom && unlisted.length > 0;
  const all = [...unlisted.map((one) => ({ value: one, label: broken ? t.picker.missing(one) : one })), ...(options ?? [])];
  const listed = matching(all, text);
  if (custom && text && !listed.some((one) => one.value === text)) listed.push({ value: text, label: t.picker.use(text) });
  const select = (one: string, on: boolean) => onChange(on ? [...new Set([...value, one])] : value.filter((other) => other !== one));
  const onKeyDown = (event: KeyboardEvent) => {
    const best = listed.find((one) => one.value === text || one.label === text) ?? listed[0];
    if (event.key !== 'Enter' || !text || !best) return;
    select(best.value, true);
    setTyped('');
  };
  const chosen = value.map((one) => all.find((option) => option.value === one)?.label).join(', ');
  return (
    <Popover.Root onOpenChange={() => setTyped('')}>
      <Popover.Trigger asChild>
        <button
          type="button"
          {...rest}
          aria-describedby={cx(summary, rest['aria-describedby'])}
          className={cx(
            'flex min-h-8 min-w-0 items-center gap-2 rounded-md border border-line-strong bg-surface px-2.5 py-1 text-left text-sm hover:border-fg-3',
            className,
          )}
        >
          {broken && <TriangleAlert size={14} aria-hidden className="shrink-0 text-warn" />}
          <span id={summary} className={cx('min-w-0 flex-1 wrap-anywhere', chosen ? 'text-fg' : 'text-fg-2')}>
            {chosen || (placeholder ?? t.common.all)}
          </span>
          <ChevronsUpDown size={14} aria-hidden className="shrink-0 text-fg-3" />
        </button>
      </Popover.Trigger>
      <Popover.Portal>
        <Popover.Content
          align="start"
          sideOffset={4}
          collisionPadding={8}
          aria-label={t.picker.options}
          onKeyDown={moveFocus}
          className="z-50 flex max-h-[min(24rem,var(--radix-popover-content-available-height))] w-80 max-w-[92vw] flex-col gap-2 rounded-lg border border-line bg-raised p-2 shadow-pop"
        >
          <SearchInput label={custom ? t.picker.findOrAdd : t.picker.find} value={typed} onChange={setTyped} onKeyDown={onKeyDown} />
          <div className="flex min-h-0 flex-col overflow-y-auto">
            {listed.map((one) => (
              <Checkbox
                key={one.value}
                label={one.label}
                checked={value.includes(one.value)}
                onChange={(on) => select(one.value, on)}
                className="min-h-8 shrink-0 rounded-md px-2 wrap-anywhere hover:bg-hover"
              />
            ))}
            {!listed.length && <p className="p-2 text-sm text-fg-3">{t.states.noMatch}</p>}
          </div>
          {value.length > 0 && <Button onClick={() => onChange([])}>{t.picker.clear}</Button>}
        </Popover.Content>
      </Popover.Portal>
    </Popover.Root>
  );
}

/** An input that lists the existing values, for a field that also accepts a new name or a pattern. */
export function ComboBox({ options = [], ...rest }: InputHTMLAttributes<HTMLInputElement> & { options: Option[] | undefined }) {
  const list = useId();
  return (
    <>
      <Input {...rest} list={list} />
      <datalist id={list}>
        {matching(options, String(rest.value ?? '')).map(({ value, label }) => (
          <option key={value} value={value} label={label === value ? undefined : label} />
        ))}
      </datalist>
    </>
  );
}
