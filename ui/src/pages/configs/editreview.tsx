import { Link } from '@tanstack/react-router';
import { Send, TriangleAlert } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { currentIn, maskToken, publish, type ConfigName, type Current } from '../../api/config';
import { ApiError } from '../../api/errors';
import { staleAfter } from '../../api/rollouts';
import { useNamespaceName } from '../../app/namespace';
import { usePreviewedWrite } from '../../app/preview';
import { FormError } from '../../form/errors';
import { Overtaken, useForm, type Form } from '../../form/form';
import { useT } from '../../i18n';
import type { Problem } from '../../lib/lint/found';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { buttonLink } from '../../ui/link';
import { complain } from '../../ui/toast';
import { targetValues, useTarget } from './audience';
import { PreviewPane } from '../preview/preview';
import { spreadsFailure } from '../preview/words';
import type { Base, Fields, Written } from './edittypes';
import { Merge } from './merge';
import type { Publisher } from './publisher';

interface Props {
  name: ConfigName;
  base: Base;
  latest: Base;
  /** The editor's form, which shows the errors and conflicts of its fields. */
  form: Form<Fields>;
  publisher: Publisher;
  written: Written;
  problems: Problem[];
  /** True if secrets are masked in the editor. */
  masks: boolean;
  /** True if the user has revealed the secrets that the server masks. */
  revealed: boolean;
  /** True if the user is creating a config. */
  fresh: boolean;
  onClose: () => void;
  onMerged: (content: string, on: Base) => void;
  /** Receives the version that an earlier publish created, although its response was lost. */
  onArrived: (version: Base) => void;
  /** Receives the config page's tab that shows the progress of the publish. */
  onDone: (tab: string) => void;
  onProposed: () => void;
}

function Warning({ children }: { children: ReactNode }) {
  return (
    <li className="flex items-start gap-2">
      <TriangleAlert size={16} aria-hidden className="mt-0.5 shrink-0 text-warn" />
      <span>{children}</span>
    </li>
  );
}

const asBase = (base: Base, current: Current): Base => ({ ...base, exists: current.exists, md5: current.md5, content: current.content, user: current.user });

const scopes = ['all', 'some', 'automatic'] as const;

type ScopeName = (typeof scopes)[number];

function Scope({ scope, onChange }: { scope: ScopeName; onChange: (scope: ScopeName) => void }) {
  const t = useT();
  return (
    <fieldset className="flex flex-wrap gap-2">
      <legend className="mb-1.5 text-xs font-medium text-fg-2">{t.rollouts.publishTo}</legend>
      {scopes.map((value) => (
        <label
          key={value}
          className="flex min-h-9 flex-auto items-center gap-2 rounded-md border border-line px-2.5 font-medium has-checked:border-accent has-checked:bg-accent-soft"
        >
          <input type="radio" name="scope" className="size-4 shrink-0 accent-accent" checked={scope === value} onChange={() => onChange(value)} />
          {t.rollouts[value]}
        </label>
      ))}
    </fieldset>
  );
}

/** The review dialog before a publish. It shows the changes, the affected clients and any concurrent publish. */
export function Review(props: Props) {
  const { name, base, latest, form, publisher, written, problems, masks, revealed, fresh, onClose, onMerged, onArrived, onDone, onProposed } = props;
  const t = useT();
  const namespaceName = useNamespaceName(name.ns);
  const [current, setCurrent] = useState<Base | undefined>(latest.md5 !== base.md5 ? latest : undefined);
  const deleted = current?.exists === false;
  const exists = base.exists && !deleted;
  const [beta] = useState(latest.gray.find((gray) => gray.kind === 'beta')); // captured when the dialog opens
  const rollout = useForm({ initial: { scope: 'all' as ScopeName, ...targetValues(beta?.addresses) } });
  const scope = exists ? rollout.values.scope : 'all';
  const [some, automatic] = [scope !== 'all', scope === 'automatic'];
  const target = useTarget(name, rollout, beta?.addresses, some, automatic);
  const hasMasks = written.content.includes(maskToken);
  // The server would fill the masks from the rollout that is replaced, not from the version that the user edited.
  const unfit = some
    ? target.problem || (base.content === written.content && t.gray.sameContent) || (beta !== undefined && hasMasks && t.secrets.inRollout)
    : deleted && hasMasks && t.secrets.deleted;
  const warnings = problems.filter((problem) => problem.severity === 'warning').length;
  // The server retains a field that is omitted, so another user's change to that field survives.
  const changed = (field: keyof Written) => (exists && !(field in form.changed) ? undefined : written[field]);
  const write = some
    ? publish(name, { content: written.content, betaIps: target.list, ...target.guard.params, expect: beta?.md5 ?? 'absent', baseMd5: base.md5 })
    : publish(name, {
        content: written.content,
        type: changed('type') ?? latest.type,
        desc: changed('desc'),
        appName: changed('app'),
        tags: changed('tags'),
        expect: exists ? base.md5 : 'absent',
      });
  const onConflict = (error: unknown) => {
    const now = currentIn(error);
    if (!now || now.grayName) return false;
    const own = fresh && publisher.editedSince ? undefined : publisher.ownContent(now);
    if (own === undefined) setCurrent(now.md5 === base.md5 ? undefined : asBase(base, now));
    else onArrived({ ...asBase(base, now), content: own });
    return true;
  };
  // The fields are behind this dialog, so it closes to show an error that belongs to one of them.
  const onFieldError = (error: unknown) => {
    if (error instanceof Overtaken || (error instanceof ApiError && form.shown.has(error.field ?? ''))) onClose();
    form.showError(error);
    return true;
  };
  const { preview, consent, action, effects, why } = usePreviewedWrite(
    name.ns,
    current?.exists || unfit ? undefined : { ...write, unmasked: !base.content.includes(maskToken) },
    {
      form,
      consent: { offer: true },
      send: (previewed, said, { values: { type } }) => publisher.send(some ? previewed : { ...previewed, params: { ...previewed.params, type } }, said),
      done: some ? t.gray.started : t.edit.done,
      stale: staleAfter(name),
      then: () => onDone(some ? 'gray' : 'listeners'),
      proposed: onProposed,
      fail: (error) => {
        if (!currentIn(error)?.grayName) return onConflict(error) || onFieldError(error);
        onClose(); // another rollout has started, which the next review shows
        complain(error);
        return true;
      },
    },
  );
  // biome-ignore lint/correctness/useExhaustiveDependencies: each error is handled once, not on every render.
  useEffect(() => void onConflict(preview.error), [preview.error]);

  const where = `${namespaceName} › ${name.group} › ${name.dataId}`;
  if (current && fresh) {
    const footer = (
      <>
        <Link to="/ns/$ns/configs/$group/$name" params={{ ns: name.ns, group: name.group, name: name.dataId }} target="_blank" className={buttonLink()}>
          {t.edit.openExisting}
        </Link>
        <Button look="primary" onClick={onClose}>
          {t.edit.goOn}
        </Button>
      </>
    );
    return (
      <Dialog open onClose={onClose} title={t.edit.existsTitle} description={where} footer={footer}>
        <p className="text-sm">{t.edit.existsText}</p>
      </Dialog>
    );
  }
  if (current?.exists) {
    return (
      <Merge
        key={current.md5}
        name={name}
        base={base}
        theirs={current}
        mine={written.content}
        type={written.type}
        masks={masks}
        revealed={revealed}
        onClose={onClose}
        onError={onConflict}
        onMerged={(content, published) => {
          onMerged(content, { ...current, content: published });
          setCurrent(undefined);
          form.prepare().catch(onFieldError); // merges the metadata
        }}
      />
    );
  }
  return (
    <Dialog
      open
      sticky
      onClose={onClose}
      size="full"
      title={t.edit.reviewTitle}
      description={where}
      footer={
        <>
          {/* Publish is one Tab away. It does not get the focus itself, because a repeated Enter would skip the review. */}
          <Button autoFocus onClick={onClose}>
            {t.edit.goOn}
          </Button>
          <Button
            writes
            look={spreadsFailure(preview.data) ? 'danger' : 'primary'}
            icon={Send}
            busy={action.isPending}
            why={unfit || why}
            onClick={() => action.mutate()}
          >
            {consent.submit ??
              (automatic ? t.auto.start : some ? t.gray.publish : t.edit.publishTo(effects.reduce((sum, effect) => sum + (effect.clients?.affected ?? 0), 0)))}
          </Button>
        </>
      }
    >
      <div className="grid flex-1 gap-4 lg:min-h-0 lg:grid-cols-[minmax(0,1fr)_20rem]">
        <div className="flex min-w-0 flex-col gap-3 lg:overflow-y-auto">
          {form.error !== preview.error && <FormError form={form} />}
          <PreviewPane preview={preview} idle={unfit} />
        </div>
        <div className="flex flex-col gap-4 text-sm lg:overflow-y-auto lg:p-1">
          {exists && <Scope scope={scope} onChange={(next) => rollout.set('scope', next)} />}
          <ul className="flex flex-col gap-2 empty:hidden">
            {deleted && <Warning>{t.edit.deleted}</Warning>}
            {warnings > 0 && <Warning>{t.edit.warnings(warnings)}</Warning>}
            {some && beta && <Warning>{t.rollouts.replaces}</Warning>}
            {some && form.isEdited && <Warning>{t.rollouts.contentOnly}</Warning>}
          </ul>
          {some && target.fields}
          {consent.fields}
        </div>
      </div>
    </Dialog>
  );
}
