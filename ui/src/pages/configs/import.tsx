import { useQuery } from '@tanstack/react-query';
import { Link, useNavigate } from '@tanstack/react-router';
import { FileUp, Upload } from 'lucide-react';
import { useState } from 'react';
import { importConfigs, previewImport, type Policy } from '../../api/config';
import type { ConfigsImportPlan, ConfigsPlannedItem } from '../../api/generated';
import type { Step } from '../../api/http';
import type { SecretsChoice } from '../../api/preview';
import { useConsent } from '../../app/consent';
import { defaultChoice, SecretsQuestion } from '../../app/earliersecrets';
import { useAction } from '../../app/mutate';
import { useNamespaceName } from '../../app/namespace';
import { usePath } from '../../app/query';
import { useServer } from '../../app/server';
import { hasInvalidSyntax, useSyntaxGate, withEditorCheck } from '../../app/syntax';
import { FormError } from '../../form/errors';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { errorText } from '../../i18n/errors';
import { bytes } from '../../lib/time';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { FileProgress } from '../../ui/progress';
import { Strip } from '../../ui/states';
import { Badge, type Level } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { PreviewView } from '../preview/preview';
import { PolicySelect } from './clone';

const levels: Record<ConfigsPlannedItem['state'], Level> = { new: 'ok', same: 'unknown', different: 'warn' };

function effect(t: Dictionary, item: ConfigsPlannedItem, policy: Policy): string {
  if (!item.may) return t.transfer.effects.refused;
  if (item.state === 'new') return t.transfer.effects.create;
  if (policy === 'ABORT') return t.transfer.effects.stop;
  return policy === 'SKIP' ? t.transfer.effects.skip : t.transfer.effects.replace;
}

function Drop({ busy, step, onFile }: { busy: boolean; step: Step | undefined; onFile: (file: File) => void }) {
  const t = useT();
  const has = useServer();
  const [over, setOver] = useState(false);
  return (
    <label
      onDragOver={(event) => {
        event.preventDefault();
        setOver(true);
      }}
      onDragLeave={() => setOver(false)}
      onDrop={(event) => {
        event.preventDefault();
        setOver(false);
        const file = event.dataTransfer.files[0];
        if (file) onFile(file);
      }}
      className={cx(
        'flex cursor-pointer flex-col items-center gap-2 rounded-lg border-2 border-dashed px-6 py-12 text-center focus-within:border-accent hover:bg-hover',
        over ? 'border-accent bg-accent-soft' : 'border-line-strong',
      )}
    >
      <FileUp size={28} aria-hidden className="text-fg-3" />
      <span className="text-base font-medium">{busy ? t.common.loading : t.transfer.drop}</span>
      <span className="max-w-md text-sm text-fg-2">{t.transfer.dropText(bytes(has.limits.maxImport))}</span>
      {busy && (
        <span className="w-full max-w-md">
          <FileProgress step={step} />
        </span>
      )}
      <input
        type="file"
        accept=".zip,application/zip"
        disabled={busy}
        className="sr-only"
        onChange={({ target }) => {
          if (target.files?.[0]) onFile(target.files[0]);
          target.value = ''; // lets the user select the same file again after correcting it
        }}
      />
    </label>
  );
}

function planColumns(t: Dictionary, policy: Policy): Column<ConfigsPlannedItem>[] {
  return [
    {
      key: 'dataId',
      title: t.configs.dataId,
      cell: (item) => (
        <div className="min-w-28">
          <span className="block font-medium wrap-anywhere">{item.dataId}</span>
          <span className="block text-xs wrap-anywhere text-fg-3 md:hidden">{item.groupName}</span>
        </div>
      ),
    },
    { key: 'group', title: t.common.group, width: '24%', wide: true, cell: (item) => <span className="wrap-anywhere">{item.groupName}</span> },
    {
      key: 'state',
      title: t.common.state,
      width: '10rem',
      narrow: '1%',
      cell: (item) => <Badge level={levels[item.state]}>{t.transfer.states[item.state]}</Badge>,
    },
    { key: 'effect', title: t.transfer.effect, width: '10rem', narrow: '1%', cell: (item) => effect(t, item, policy) },
    { key: 'size', title: t.configs.size, width: '6rem', wide: true, align: 'end', cell: (item) => bytes(item.size) },
  ];
}

function Skipped({ files }: { files: ConfigsImportPlan['skipped'] }) {
  const t = useT();
  return (
    <Strip>
      {t.transfer.skipped}
      <ul className="mt-1 max-h-48 overflow-y-auto wrap-anywhere">
        {files.map((one) => (
          <li key={one.itemName}>{t.errorReasons[`skipped_${one.reason}`]?.({ name: one.file }) ?? one.itemName}</li>
        ))}
      </ul>
    </Strip>
  );
}

async function loadPlan(t: Dictionary, ns: string, file: File, tell: (step: Step) => void, secrets?: SecretsChoice): Promise<ConfigsImportPlan> {
  const plan = await previewImport(ns, file, tell, secrets);
  return plan.preview ? { ...plan, preview: await withEditorCheck(t, plan.preview) } : plan;
}

/** Asks about the secrets that the import would give an earlier value, and previews the import that keeps them. */
function useSecrets(ns: string, file: File, plan: ConfigsImportPlan, policy: Policy) {
  const t = useT();
  const created = new Set(plan.items.filter((item) => item.state === 'new').map((item) => `${item.groupName}/${item.dataId}`));
  const earlier = (plan.preview?.earlierSecrets ?? []).filter((one) => policy === 'OVERWRITE' || created.has(`${one.groupName}/${one.name}`));
  const [answer, setAnswer] = useState<{ policy: Policy; choice: SecretsChoice }>(); // an answer applies only to the secrets that it was given for
  const choice = answer?.policy === policy ? answer.choice : defaultChoice(earlier);
  const kept = useQuery({
    queryKey: ['import with current secrets', ns, file.name, file.lastModified],
    queryFn: () => loadPlan(t, ns, file, () => undefined, 'keep'),
    enabled: choice === 'keep',
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
  });
  return {
    choice,
    preview: (choice === 'keep' && kept.data?.preview) || plan.preview,
    why: (earlier.length > 0 && !choice && t.preview.earlierSecrets.choose) || (choice === 'keep' && kept.isPending && t.preview.loading),
    question: earlier.length > 0 && <SecretsQuestion all={earlier} choice={choice} onChange={(next) => setAnswer({ policy, choice: next })} />,
  };
}

function Plan({ plan, file, onAgain }: { plan: ConfigsImportPlan; file: File; onAgain: () => void }) {
  const t = useT();
  const { ns } = usePath();
  const navigate = useNavigate();
  const [step, setStep] = useState<Step>();
  const consent = useConsent(ns, { changeRequests: true });
  const form = useForm({
    initial: { policy: 'SKIP' as Policy },
    save: ({ values }): ReturnType<typeof importConfigs> => importConfigs(ns, values.policy, file, { ...consent.said, secrets: secrets.choice }, setStep),
    done: (result): string => {
      const counts = t.transfer.result(result.succCount, result.skipCount, result.failData?.length ?? 0);
      const changed = form.values.policy === 'OVERWRITE' ? (result.skipData ?? []).map((one) => `${one.group}/${one.dataId}`) : [];
      const names = changed.slice(0, 10).join(', ') + (changed.length > 10 ? ', …' : '');
      return names ? `${counts} ${t.transfer.changedMeanwhile(names)}` : counts;
    },
    stale: [
      ['configs', ns],
      ['releases', ns],
    ],
    then: () => void navigate({ to: '/ns/$ns/configs', params: { ns } }),
  });
  const { policy } = form.values;
  const secrets = useSecrets(ns, file, plan, policy);
  const preview = secrets.preview && {
    ...secrets.preview,
    effects: secrets.preview.effects.filter((one) => policy === 'OVERWRITE' || one.action === 'create'),
  };
  const syntax = useSyntaxGate(Boolean(preview && hasInvalidSyntax(preview)));
  const blocked = plan.items.some((item) => !item.may);
  const stops = policy === 'ABORT' && plan.counts.new < plan.items.length;
  const shownPreview = preview && preview.effects.length > 0 && !stops ? preview : undefined;
  const previewed = new Set(shownPreview?.effects.map((one) => `${one.groupName}/${one.name}`));
  const others = plan.items.filter((item) => !item.may || !previewed.has(`${item.groupName}/${item.dataId}`));
  const count = plan.counts.new + (policy === 'OVERWRITE' ? plan.items.length - plan.counts.new : 0);
  const why = blocked ? t.transfer.refused : stops ? t.transfer.stops : (!count && t.transfer.nothingToDo) || syntax.why || secrets.why || consent.why;
  return (
    <div className="flex flex-col gap-4">
      {plan.skipped?.length > 0 && <Skipped files={plan.skipped} />}
      <Card>
        <div className="flex flex-wrap items-end justify-between gap-4">
          <div className="w-full sm:w-96">
            <PolicySelect form={form} />
          </div>
          {consent.fields && <div className="w-full sm:w-96">{consent.fields}</div>}
          <div className="flex gap-2">
            <Button why={form.busy && t.common.loading} onClick={onAgain}>
              {t.transfer.otherFile}
            </Button>
            <Button writes look="primary" icon={Upload} busy={form.busy} why={why} onClick={form.submit}>
              {consent.submit ?? t.transfer.import(count)}
            </Button>
          </div>
        </div>
        {form.busy && (
          <div className="mt-4">
            <FileProgress step={step} />
          </div>
        )}
      </Card>
      <FormError form={form} />
      {plan.previewError && <Strip tone="bad">{blocked ? t.transfer.refused : plan.previewError}</Strip>}
      {syntax.field}
      {secrets.question}
      <h2 className="text-sm font-semibold">{t.transfer.plan(plan.counts.new, plan.counts.different, plan.counts.same)}</h2>
      {shownPreview && (
        <div role="group" aria-label={t.preview.title}>
          <PreviewView preview={shownPreview} />
        </div>
      )}
      {others.length > 0 && (
        <Card flush>
          <Table label={t.transfer.effect} columns={planColumns(t, policy)} rows={others} rowKey={(item) => `${item.groupName}/${item.dataId}`} />
        </Card>
      )}
    </div>
  );
}

/** Imports a ZIP archive after a preview. */
export function ImportPage() {
  const t = useT();
  const { ns } = usePath();
  const name = useNamespaceName(ns);
  const [file, setFile] = useState<File>();
  const [step, setStep] = useState<Step>();
  const action = useAction({
    run: (chosen: File) => loadPlan(t, ns, chosen, setStep),
    then: (_, chosen) => setFile(chosen),
    fail: () => true, // shown on the page, so that it disappears with the rejected file
  });
  return (
    <>
      <PageHead
        title={t.transfer.title(name)}
        crumbs={
          <Link to="/ns/$ns/configs" params={{ ns }} className={linkLook}>
            {t.nav.configs}
          </Link>
        }
        text={t.transfer.text}
      />
      {file && action.data ? (
        <Plan plan={action.data} file={file} onAgain={() => setFile(undefined)} />
      ) : (
        <Card>
          {action.isError && (
            <div role="alert" className="mb-4">
              <Strip tone="bad">{errorText(action.error)}</Strip>
            </div>
          )}
          <Drop busy={action.isPending} step={step} onFile={(chosen) => action.mutate(chosen)} />
        </Card>
      )}
    </>
  );
}
