import { Link } from '@tanstack/react-router';
import { Send, TriangleAlert } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { currentIn, maskToken, publish, type ConfigName, type Current } from '../../api/config';
import { staleAfter } from '../../api/rollouts';
import { useNamespaceName } from '../../app/namespace';
import { usePreviewedWrite } from '../../app/preview';
import { useT } from '../../i18n';
import { audienceOf } from '../../lib/audience';
import type { Problem } from '../../lib/lint/found';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { buttonLink } from '../../ui/link';
import { useTarget } from './audience';
import { PreviewPane } from '../preview/preview';
import { spreadsFailure } from '../preview/words';
import { mergeFields } from './mergefields';
import type { Base, Written } from './edittypes';
import { Merge } from './merge';

interface Props {
  name: ConfigName;
  base: Base;
  latest: Base;
  written: Written;
  problems: Problem[];
  /** True if secrets are masked in the editor. */
  masks: boolean;
  /** True if the user is creating a config. */
  fresh: boolean;
  onClose: () => void;
  onMerged: (content: string, on: Base) => void;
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

const metadataDiffers = (a: Written, b: Written) => a.type !== b.type || a.app !== b.app || a.tags !== b.tags || a.desc !== b.desc;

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
export function Review({ name, base, latest, written, problems, masks, fresh, onClose, onMerged, onDone, onProposed }: Props) {
  const t = useT();
  const namespaceName = useNamespaceName(name.ns);
  const [current, setCurrent] = useState<Base | undefined>(latest.md5 !== base.md5 ? latest : undefined);
  const [scope, setScope] = useState<ScopeName>('all');
  const [some, automatic] = [scope !== 'all', scope === 'automatic'];
  const [beta] = useState(latest.gray.find((gray) => gray.kind === 'beta')); // captured when the dialog opens
  const target = useTarget(name, beta?.addresses && audienceOf(beta.addresses), some, automatic);
  const unfit = some && (target.problem || (base.content === written.content && t.gray.sameContent));
  const warnings = problems.filter((problem) => problem.severity === 'warning').length;
  // The server retains a field that is omitted, so another user's change to that field survives.
  const changed = (field: keyof Written) => (base.exists && written[field] === base[field] ? undefined : written[field]);
  const write = some
    ? publish(name, { content: written.content, betaIps: target.list, ...target.guard.params, expect: beta?.md5 ?? 'absent', baseMd5: base.md5 })
    : publish(name, {
        content: written.content,
        type: mergeFields(base, written, latest).type,
        desc: changed('desc'),
        appName: changed('app'),
        tags: changed('tags'),
        expect: base.exists ? base.md5 : 'absent',
      });
  const onConflict = (error: unknown) => {
    const now = currentIn(error);
    if (now && !now.grayName) setCurrent(asBase(base, now));
    return Boolean(now && !now.grayName);
  };
  const { preview, consent, action, effects, why } = usePreviewedWrite(
    name.ns,
    current || unfit ? undefined : { ...write, unmasked: !base.content.includes(maskToken) },
    {
      consent: { offer: true },
      done: some ? t.gray.started : t.edit.done,
      stale: staleAfter(name),
      then: () => onDone(some ? 'gray' : 'listeners'),
      proposed: onProposed,
      fail: (error) => {
        if (currentIn(error)?.grayName) onClose(); // another rollout has started, which the next review shows
        return onConflict(error);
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
  if (current) {
    return (
      <Merge
        dataId={name.dataId}
        base={base}
        theirs={current}
        mine={written.content}
        type={written.type}
        masks={masks}
        onClose={onClose}
        onMerged={(content) => {
          onMerged(content, current);
          setCurrent(undefined);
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
        <div className="min-w-0 lg:overflow-y-auto">
          <PreviewPane preview={preview} idle={unfit} />
        </div>
        <div className="flex flex-col gap-4 text-sm lg:overflow-y-auto lg:p-1">
          {base.exists && <Scope scope={scope} onChange={setScope} />}
          <ul className="flex flex-col gap-2 empty:hidden">
            {warnings > 0 && <Warning>{t.edit.warnings(warnings)}</Warning>}
            {some && beta && <Warning>{t.rollouts.replaces}</Warning>}
            {some && metadataDiffers(base, written) && <Warning>{t.rollouts.contentOnly}</Warning>}
          </ul>
          {some && target.fields}
          {consent.fields}
        </div>
      </div>
    </Dialog>
  );
}
