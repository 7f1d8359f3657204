import { FileUp, X } from 'lucide-react';
import { useRef, useState } from 'react';
import { dnsKeys, importZone, type Imported, type ZoneRef } from '../../api/dns';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { cx } from '../../ui/cx';
import { FormDialog } from '../../ui/dialog';
import { Area, Field, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { readZone, Refusal } from './write';

interface Source {
  text: string;
  /** If set, the file is sent unmodified instead of the text, and the server detects its encoding. */
  file: File | undefined;
  replace: boolean;
  skipUnsupported: boolean;
}

const send = (ref: ZoneRef, { text, file, replace, skipUnsupported }: Source, dryRun: boolean) =>
  importZone(ref, file ?? new Blob([text]), { replace, dryRun, skipUnsupported });

/** Shows the server's untranslated messages about individual lines. */
function Remarks({ title, lines }: { title: string; lines: string[] | undefined }) {
  if (!lines?.length) return null;
  return (
    <Strip>
      <span className="block font-medium">{title}</span>
      <span className="whitespace-pre-line">{lines.join('\n')}</span>
    </Strip>
  );
}

function Counts({ counts }: { counts: Imported }) {
  const t = useT();
  return (
    <div role="status">
      <p className="mb-1 text-xs font-medium text-fg-2">{t.dns.previewText}</p>
      <dl className="grid grid-cols-2 gap-2 sm:grid-cols-4">
        {(['added', 'changed', 'removed', 'unchanged'] as const).map((key) => (
          <div key={key} className={cx('rounded-lg px-3 py-2', key === 'removed' && counts.removed ? 'bg-bad-soft text-bad' : 'bg-tag')}>
            <dt className="text-xs">{t.dns.counts[key]}</dt>
            <dd className="text-lg font-semibold tabular-nums">{number(counts[key])}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

/** Imports a zone file after a preview. The preview is valid only for the same input and zone serial. */
export function ZoneImport({ zone, onClose }: { zone: string; onClose: () => void }) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  const [source, setSource] = useState<Source>({ text: '', file: undefined, replace: false, skipUnsupported: false });
  const set = (part: Partial<Source>) => setSource({ ...source, ...part });
  const preview = useAction({
    run: async (of: Source) => {
      const ref = { zone, serial: (await readZone(zone)).serial };
      return { ref, counts: await send(ref, of, true) };
    },
    fail: () => true,
  });
  const apply = useAction({
    run: (ref: ZoneRef) => send(ref, source, false),
    done: (n) => t.dns.imported(n.added, n.changed, n.removed),
    stale: [dnsKeys.all],
    then: onClose,
    fail: () => true,
  });
  const plan = preview.variables === source && !apply.error ? preview.data : undefined;
  const submit = () => {
    apply.reset();
    if (plan) apply.mutate(plan.ref);
    else preview.mutate(source);
  };
  const empty = !source.file && !source.text.trim();
  return (
    <FormDialog
      open
      size="medium"
      sticky={!empty}
      onClose={onClose}
      title={t.dns.importInto(zone)}
      submit={plan ? t.dns.import : t.dns.preview}
      danger={Boolean(plan?.counts.removed)}
      why={empty && t.dns.missing(t.dns.file)}
      busy={preview.isPending || apply.isPending}
      onSubmit={submit}
    >
      {!source.file && (
        <Field label={t.dns.file} hint={t.dns.fileText}>
          {(props) => (
            <Area
              {...props}
              autoFocus
              rows={8}
              wrap="off"
              className="font-mono text-xs"
              placeholder="www  IN  A  192.0.2.7"
              value={source.text}
              onChange={(event) => set({ text: event.target.value })}
            />
          )}
        </Field>
      )}
      <div className="flex items-center gap-2">
        <Button icon={FileUp} onClick={() => picker.current?.click()}>
          {t.dns.chooseFile}
        </Button>
        <span className="min-w-0 font-mono text-xs wrap-anywhere">{source.file?.name}</span>
        {source.file && <IconButton label={t.common.clear} icon={X} onClick={() => set({ file: undefined })} />}
        <input
          ref={picker}
          type="file"
          hidden
          onChange={({ target }) => {
            set({ file: target.files?.[0] });
            target.value = ''; // lets the user select the same file again after correcting it
          }}
        />
      </div>
      <Field label={t.dns.mode} hint={source.replace ? t.dns.replaceText : t.dns.mergeText}>
        {(props) => (
          <Select {...props} value={String(source.replace)} onChange={(event) => set({ replace: event.target.value === 'true' })}>
            <option value="false">{t.dns.merge}</option>
            <option value="true">{t.dns.replace}</option>
          </Select>
        )}
      </Field>
      <Checkbox label={t.dns.skipUnsupported} checked={source.skipUnsupported} onChange={(skipUnsupported) => set({ skipUnsupported })} />
      {plan && <Counts counts={plan.counts} />}
      <Remarks title={t.dns.importWarnings} lines={plan?.counts.warnings} />
      <Remarks title={t.dns.skippedLines} lines={plan?.counts.skipped} />
      <Refusal error={apply.error ?? preview.error} outdated={t.dns.previewAgain} />
    </FormDialog>
  );
}
