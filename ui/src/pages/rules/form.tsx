import { ArrowUp, ChevronDown, ChevronRight, Plus, X } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { RulesField, RulesProblem } from '../../api/generated';
import { distinctKeys } from '../../form/rules';
import type { Pair } from '../../form/values';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { cx } from '../../ui/cx';
import { Area, Field, Input, Select } from '../../ui/field';
import { MetadataEditor } from '../../ui/metadata';
import { active, initial, membersOf, numberOf, textOf, withMember, wordFor } from './values';

interface Props {
  schema: RulesField;
  value: unknown;
  /** The value's path, in the format used by problems. '' is the whole rule. */
  path: string;
  problems: RulesProblem[];
  /** The 1-based position of an item in its list. */
  position?: number;
  actions?: ReactNode;
  /** A value of undefined removes the field. */
  onChange: (value: unknown) => void;
}

const listStep = 50; // items shown at a time

function useWords({ schema, path, problems, position }: Props) {
  const t = useT();
  const known: Record<string, string> = t.rules.problems;
  const problem = problems.find((one) => one.path === path);
  return {
    label: wordFor(t.rules.labels, schema.label) + (position ? ` ${position}` : ''),
    hint: (t.rules.hints as Record<string, string>)[schema.label],
    error: problem && (known[problem.key] ? `${known[problem.key]} ${problem.detail}` : problem.message),
  };
}

const Note = ({ error }: { error: string | undefined }) =>
  error && (
    <p role="alert" className="col-span-full text-xs text-bad wrap-anywhere">
      {error}
    </p>
  );

function Scalar(props: Props) {
  const { schema, value, actions, onChange } = props;
  const t = useT();
  const words = useWords(props);
  const [typed, setTyped] = useState(''); // preserves partial input, such as "0." while typing 0.5
  const options =
    schema.type === 'flag'
      ? [
          { value: true, text: t.common.yes },
          { value: false, text: t.common.no },
        ]
      : schema.options?.map((one) => ({ value: one.value, text: one.label ? wordFor(t.rules.labels, one.label) : String(one.value) }));
  const assumed = schema.required ? undefined : schema.default;
  const chosen = textOf(value ?? assumed);
  const type = (text: string) => {
    setTyped(text);
    if (!text) onChange(props.position ? '' : undefined);
    else onChange(schema.type === 'integer' || schema.type === 'number' ? numberOf(text) : text);
  };
  const Box = schema.type === 'code' ? Area : Input;
  return (
    <Field {...words} className={cx(schema.type === 'code' && 'col-span-full')}>
      {(field) => (
        <div className="flex gap-1">
          {options ? (
            <Select {...field} value={chosen} onChange={(event) => onChange(options.find((one) => String(one.value) === event.target.value)?.value)}>
              {!options.some((one) => String(one.value) === chosen) && <option value={chosen}>{chosen}</option>}
              {options.map((one) => (
                <option key={one.text} value={String(one.value)}>
                  {one.text}
                </option>
              ))}
            </Select>
          ) : (
            <Box
              {...field}
              aria-required={schema.required}
              autoCapitalize="none"
              className={cx('min-w-0 font-mono', schema.type === 'code' && 'h-56')}
              placeholder={schema.example ? t.rules.example(schema.example) : textOf(assumed)}
              value={numberOf(typed) === value ? typed : textOf(value)}
              onChange={(event) => type(event.target.value)}
            />
          )}
          {actions}
        </div>
      )}
    </Field>
  );
}

function Pairs(props: Props) {
  const { label, error } = useWords(props);
  const [typed, setTyped] = useState<{ of: string; pairs: Pair[] }>(); // includes rows that have no key yet
  // Each row retains its original value, so that an unedited value keeps its type.
  const pairs =
    typed && typed.of === JSON.stringify(props.value)
      ? typed.pairs
      : Object.entries(membersOf(props.value)).map(([key, was]) => ({ key, value: textOf(was), was }));
  const change = (rows: (Pair & { was?: unknown })[]) => {
    const entries = rows.filter((row) => row.key).map(({ key, value, was }) => [key, edited(was, value)]);
    // A map would lose a repeated key or a value without a key. Such rows stay a list, which the server does not publish.
    const next = distinctKeys(rows) ? rows : Object.fromEntries(entries);
    setTyped({ of: JSON.stringify(next), pairs: rows });
    props.onChange(next);
  };
  return (
    <div className="col-span-full flex flex-col gap-1 *:min-w-0">
      <MetadataEditor label={label} pairs={pairs} onChange={change} />
      <Note error={distinctKeys(pairs) || error} />
    </div>
  );
}

// A non-string value is shown as JSON, and its edited text is parsed as JSON while that is valid.
function edited(was: unknown, text: string): unknown {
  if (was === undefined || typeof was === 'string') return text;
  try {
    const value: unknown = JSON.parse(text || 'null');
    return typeof value === 'number' && String(value) !== text ? text : value;
  } catch {
    return text;
  }
}

function Items(props: Props) {
  const { schema, path, problems, onChange } = props;
  const t = useT();
  const { label, hint, error } = useWords(props);
  const [shown, setShown] = useState(listStep);
  const item = schema.item!;
  const items: unknown[] = Array.isArray(props.value) ? props.value : typeof props.value === 'string' ? [props.value] : []; // a placeholder can stand for a list
  const name = wordFor(t.rules.labels, item.label);
  const add = (value: unknown) => {
    setShown(Infinity);
    onChange([...items, value]);
  };
  const actions = (i: number) => (
    <>
      {i > 0 && (
        <IconButton label={t.rules.moveUp(`${name} ${i + 1}`)} icon={ArrowUp} onClick={() => onChange(items.toSpliced(i - 1, 2, items[i], items[i - 1]))} />
      )}
      <IconButton label={`${t.common.remove} ${name} ${i + 1}`} icon={X} onClick={() => onChange(items.toSpliced(i, 1))} />
    </>
  );
  return (
    <div role="group" aria-label={label} className="col-span-full flex min-w-0 flex-col gap-2">
      {path && <p className="text-xs font-semibold">{label}</p>}
      {hint && <p className="text-xs text-fg-3">{hint}</p>}
      {items.map(
        (value, i) =>
          (i < shown || hasProblem(problems, `${path}/${i}`)) && (
            <RuleForm
              key={i}
              schema={item}
              value={value}
              path={`${path}/${i}`}
              problems={problems}
              position={i + 1}
              actions={actions(i)}
              onChange={(next) => onChange(items.with(i, next))}
            />
          ),
      )}
      <Note error={error} />
      <div className="flex flex-wrap gap-2">
        {items.length > shown && <Button onClick={() => setShown(shown + listStep)}>{t.rules.showMore(items.length - shown)}</Button>}
        <Button icon={Plus} onClick={() => add(initial(item))}>
          {t.rules.add(name)}
        </Button>
        {item.short && (
          <Button look="ghost" icon={Plus} onClick={() => add({})}>
            {t.rules.addExpanded}
          </Button>
        )}
      </div>
    </div>
  );
}

const hasProblem = (problems: RulesProblem[], path: string) => problems.some((one) => `${one.path}/`.startsWith(`${path}/`));

function Fields(props: Props) {
  const { schema, path, problems, onChange } = props;
  const t = useT();
  const { error } = useWords(props);
  const value = membersOf(props.value);
  const fields = active(schema, value);
  const advanced = fields.filter((field) => field.advanced);
  const [open, setOpen] = useState(false);
  // Expand the advanced fields if one has a problem or, within an item, a non-default value, so that the user does not
  // overlook it.
  const needed = advanced.some(
    (field) => hasProblem(problems, `${path}/${field.name}`) || (path && textOf(value[field.name] ?? field.default) !== textOf(field.default)),
  );
  if (needed && !open) setOpen(true);
  const unknown = Object.keys(value).filter((name) => !schema.fields!.some((field) => field.name === name));
  const show = (field: RulesField) => (
    <RuleForm
      key={field.name}
      schema={field}
      value={value[field.name]}
      path={`${path}/${field.name}`}
      problems={problems}
      onChange={(next) => onChange(withMember(schema, value, field.name, next))}
    />
  );
  return (
    <div className="grid grid-cols-[repeat(auto-fill,minmax(min(13rem,100%),1fr))] gap-3">
      {fields.filter((field) => !field.advanced).map(show)}
      {advanced.length > 0 && !needed && (
        <Button
          look="ghost"
          icon={open ? ChevronDown : ChevronRight}
          aria-expanded={open}
          className="col-span-full justify-self-start"
          onClick={() => setOpen(!open)}
        >
          {t.rules.advanced}
        </Button>
      )}
      {open && advanced.map(show)}
      {unknown.length > 0 && (
        <p className="col-span-full text-xs text-fg-3 wrap-anywhere">
          {t.rules.kept} <span className="font-mono">{unknown.join(', ')}</span>
        </p>
      )}
      <Note error={error} />
    </div>
  );
}

function Group(props: Props) {
  const { schema, value, actions, onChange } = props;
  const t = useT();
  const { label } = useWords(props);
  if (!schema.required && (value ?? null) === null)
    return (
      <Button icon={Plus} className="col-span-full justify-self-start" onClick={() => onChange(initial(schema))}>
        {t.rules.add(label)}
      </Button>
    );
  return (
    <div role="group" aria-label={label} className="col-span-full min-w-0 rounded-lg border border-line px-2 pt-1 pb-3 sm:px-3">
      <div className="flex min-h-9 items-center gap-1">
        <p className="flex-1 text-sm font-semibold">{label}</p>
        {schema.required ? actions : <IconButton label={`${t.common.remove} ${label}`} icon={X} onClick={() => onChange(undefined)} />}
      </div>
      <Fields {...props} />
    </div>
  );
}

/** The form for any kind of rule value. It changes only the fields that the user edits. */
export function RuleForm(props: Props) {
  const { schema, value, path } = props;
  if (schema.short && typeof value === 'string') return <Scalar {...props} schema={schema.short} />;
  if (schema.fields) return path ? <Group {...props} /> : <Fields {...props} />;
  if (schema.item) return <Items {...props} />;
  return schema.type === 'map' ? <Pairs {...props} /> : <Scalar {...props} />;
}
