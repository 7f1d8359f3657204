import { FileUp, X } from 'lucide-react';
import { useRef, useState } from 'react';
import { dnsKeys, getZone, importZone, type ZoneRef } from '../../api/dns';
import { ApiError } from '../../api/errors';
import type { ZonesReport } from '../../api/generated';
import { client } from '../../app/client';
import { SaveDialog } from '../../form/dialog';
import { AreaField, CheckField, SelectField } from '../../form/fields';
import { useForm } from '../../form/form';
import { texts, useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { cx } from '../../ui/cx';
import { Strip } from '../../ui/states';

interface Source {
  text: string;
  /** If set, the file is sent unmodified instead of the text, and the server detects its encoding. */
  file: File | undefined;
  mode: 'merge' | 'replace';
  skipUnsupported: boolean;
}

async function send(ref: ZoneRef, { text, file, mode, skipUnsupported }: Source, dryRun: boolean) {
  try {
    return await importZone(ref, file ?? new Blob([text]), { replace: mode === 'replace', dryRun, skipUnsupported });
  } catch (error) {
    // The message of an error is a single short line, but the server lists each invalid line of the file.
    if (error instanceof ApiError && typeof error.data === 'string' && error.data.includes('\n')) throw new Error(texts().dns.refused(error.data));
    throw error;
  }
}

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

function Counts({ counts }: { counts: ZonesReport }) {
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
  const [previewed, setPreviewed] = useState<{ source: Source; ref: ZoneRef; counts: ZonesReport }>();
  const form = useForm<Source, unknown, ZonesReport | undefined>({
    initial: { text: '', file: undefined, mode: 'merge', skipUnsupported: false },
    raw: ['text'],
    rules: ({ text, file }) => ({ text: !file && !text.trim() && t.dns.missing(t.dns.file) }),
    save: async ({ values }) => {
      if (plan) return send(plan.ref, values, false);
      const ref = { zone, serial: (await getZone(zone)).serial };
      setPreviewed({ source, ref, counts: await send(ref, values, true) });
      return undefined;
    },
    then: (counts) => {
      if (!counts) return;
      void client.invalidateQueries({ queryKey: dnsKeys.all });
      onClose();
    },
    done: (counts) => (counts ? t.dns.imported(counts.added, counts.changed, counts.removed) : ''),
    fail: () => {
      setPreviewed(undefined);
      return false;
    },
  });
  const source: Source = form.typed;
  const plan: typeof previewed = previewed?.source === source ? previewed : undefined;
  return (
    <SaveDialog
      form={form}
      size="medium"
      onClose={onClose}
      title={t.dns.importInto(zone)}
      submit={plan ? t.dns.import : t.dns.preview}
      danger={Boolean(plan?.counts.removed)}
    >
      {!source.file && (
        <AreaField
          form={form}
          name="text"
          label={t.dns.file}
          hint={t.dns.fileText}
          autoFocus
          rows={8}
          wrap="off"
          className="[&_textarea]:font-mono [&_textarea]:text-xs"
          placeholder="www  IN  A  192.0.2.7"
        />
      )}
      <div className="flex items-center gap-2">
        <Button icon={FileUp} onClick={() => picker.current?.click()}>
          {t.dns.chooseFile}
        </Button>
        <span className="min-w-0 font-mono text-xs wrap-anywhere">{source.file?.name}</span>
        {source.file && <IconButton label={t.common.clear} icon={X} onClick={() => form.set('file', undefined)} />}
        <input
          ref={picker}
          type="file"
          hidden
          onChange={({ target }) => {
            form.set('file', target.files?.[0]);
            target.value = ''; // lets the user select the same file again after correcting it
          }}
        />
      </div>
      <SelectField
        form={form}
        name="mode"
        label={t.dns.mode}
        hint={source.mode === 'replace' ? t.dns.replaceText : t.dns.mergeText}
        options={[
          ['merge', t.dns.merge],
          ['replace', t.dns.replace],
        ]}
      />
      <CheckField form={form} name="skipUnsupported" label={t.dns.skipUnsupported} />
      {plan && <Counts counts={plan.counts} />}
      <Remarks title={t.dns.importWarnings} lines={plan?.counts.warnings} />
      <Remarks title={t.dns.skippedLines} lines={plan?.counts.skipped} />
    </SaveDialog>
  );
}
