import { useQuery } from '@tanstack/react-query';
import { CheckCheck, TrendingUp, Undo2 } from 'lucide-react';
import { useState } from 'react';
import { getFull, promoteGray, removeGray } from '../../api/config';
import { ApiError } from '../../api/errors';
import type { ConfigsConfigOne, ConfigsGrayOne, ListenersRollout } from '../../api/generated';
import { perform } from '../../api/preview';
import { configOf, rolloutQuery, staleAfter, adjustRollout } from '../../api/rollouts';
import { client } from '../../app/client';
import { useFailureGate } from '../../app/failure';
import { usePreviewedWrite } from '../../app/preview';
import { editing, useForm } from '../../form/form';
import { useT } from '../../i18n';
import { audienceOf, automaticList, listOf } from '../../lib/audience';
import { Button } from '../../ui/button';
import { CodeDiff } from '../../ui/code/lazy';
import { Shares } from '../../ui/shares';
import { Loaded, Strip } from '../../ui/states';
import { complain } from '../../ui/toast';
import { PreviewDialog } from '../preview/preview';
import { audienceIn, audienceText, targetValues, useTarget } from './audience';
import { offerRepair } from './repair';

interface Props {
  rollout: ListenersRollout;
  onClose: () => void;
}

/**
 * Shows how many listeners have the rollout's content. alone means that this is the only rollout, so the rest have the
 * stable version.
 */
export function RolloutShares({ rollout: { have, total, chosen }, alone }: { rollout: ListenersRollout; alone: boolean }) {
  const t = useT();
  if (!total) return <p className="text-sm text-fg-2">{t.rollouts.noListeners}</p>;
  const part = (name: string, count: number, more = '') => ({ name, share: (count / total) * 100, note: t.rollouts.listeners(count) + more });
  return (
    <Shares
      label={t.rollouts.whoHas}
      parts={[
        part(alone ? t.gray.formal : t.rollouts.others, total - have),
        { ...part(t.rollouts.fresh, have, chosen > have ? t.rollouts.coming(chosen - have) : ''), canary: true },
      ]}
    />
  );
}

export function RolloutDiff({ config, gray, className }: { config: ConfigsConfigOne; gray: ConfigsGrayOne; className: string }) {
  const t = useT();
  return (
    <CodeDiff
      masks
      before={config.content}
      after={gray.content}
      type={config.type ?? 'text'}
      beforeTitle={t.gray.formal}
      afterTitle={t.rollouts.fresh}
      className={className}
    />
  );
}

export function Outdated({ gray }: { gray: ConfigsGrayOne }) {
  const t = useT();
  return gray.outdated && <Strip>{gray.baseMd5 ? t.errorKeys.gray_outdated : t.gray.baseUnknown}</Strip>;
}

// Returns an error handler for concurrent changes. It closes the dialog, and the page shows the current state.
function overtaken({ rollout, onClose }: Props) {
  return (error: unknown) => {
    if (!(error instanceof ApiError && (error.conflict || error.missing || error.key === 'gray_outdated'))) return false;
    onClose();
    complain(error);
    for (const queryKey of staleAfter(configOf(rollout))) void client.invalidateQueries({ queryKey });
    return true;
  };
}

const writeOptions = (props: Props, done: string) => ({
  done,
  stale: staleAfter(configOf(props.rollout)),
  then: props.onClose,
  proposed: props.onClose,
  stays: true,
  fail: overtaken(props),
});

/** Changes the target and the guard of a rollout, or resumes an automatic rollout. */
export function AdjustDialog({ resume = false, ...props }: Props & { resume?: boolean }) {
  const t = useT();
  const { onClose } = props;
  const [rollout, setRollout] = useState(props.rollout);
  const at = configOf(rollout);
  // Only the target is read again. The write stays conditional on the content that the user has seen.
  const read = async () => {
    const addresses = (await rolloutQuery(at).queryFn()).rollouts.find((one) => one.name === rollout.name)?.addresses;
    if (!addresses) throw new Error(t.gray.none);
    setRollout({ ...rollout, addresses });
    return addresses;
  };
  const form = useForm({ initial: targetValues(rollout.addresses), edit: !resume && editing('config-rollout-target', read, targetValues) });
  const target = useTarget(at, form, rollout.addresses ?? [], true, resume);
  const why = target.problem || (target.list === listOf(audienceOf(rollout.addresses ?? [])) && !target.guard.changed && !target.paused && t.rollouts.same);
  const write = usePreviewedWrite(
    at.ns,
    why ? undefined : adjustRollout(rollout, resume ? automaticList(rollout.addresses) : target.list, target.guard.params),
    {
      ...writeOptions(props, t.rollouts.adjusted),
      form,
      consent: { offer: true },
      send: (previewed, said, { values, stored }) =>
        perform(stored ? adjustRollout({ ...rollout, addresses: stored }, listOf(audienceIn(values)), target.guard.params) : previewed, said),
    },
  );
  const failure = useFailureGate(target.failing === true && !write.preview.override); // the preview of a resume shows no new clients yet
  return (
    <PreviewDialog
      form={{ ...form, why: false }} // an unchanged target is submitted to change the guard, or to end a pause
      write={write}
      onClose={onClose}
      title={resume ? t.auto.resumeTitle(at.dataId) : t.rollouts.adjustTitle(at.dataId)}
      description={resume ? t.auto.resumeText : t.rollouts.adjustText(audienceText(t, rollout))}
      submit={resume ? t.auto.resume : t.gray.publish}
      why={why || failure.why}
    >
      {target.fields}
      {failure.field}
    </PreviewDialog>
  );
}

function PromoteDialog(props: Props) {
  const t = useT();
  const { rollout, onClose } = props;
  const at = configOf(rollout);
  const query = useQuery({ queryKey: ['promotion', at], queryFn: () => getFull(at), staleTime: 'static', gcTime: 0 });
  const config = query.data;
  const gray = config?.gray.find((one) => one.name === rollout.name);
  const why = !config ? t.states.loading : !gray ? t.gray.none : gray.outdated && t.gray.outdated;
  const write = usePreviewedWrite(at.ns, config && gray && !why ? promoteGray(at, gray.name, config.md5 ?? '', gray.md5) : undefined, {
    ...writeOptions(props, t.gray.promoted),
    consent: { offer: true },
  });
  return (
    <PreviewDialog write={write} onClose={onClose} title={t.gray.promoteTitle(at.dataId)} description={t.gray.promoteText} submit={t.gray.promote} why={why}>
      <Loaded query={query}>
        {(loaded) =>
          !gray ? (
            <Strip>{t.gray.none}</Strip>
          ) : gray.outdated ? (
            <Outdated gray={gray} />
          ) : (
            gray.baseMd5 && gray.baseMd5 !== loaded.md5 && <Strip tone="info">{t.rollouts.laterKept}</Strip>
          )
        }
      </Loaded>
    </PreviewDialog>
  );
}

function RollBackDialog(props: Props) {
  const t = useT();
  const at = configOf(props.rollout);
  const write = usePreviewedWrite(at.ns, removeGray(at, props.rollout.name), {
    ...writeOptions(props, t.gray.stopped),
    then: () => {
      props.onClose();
      void offerRepair(write.effects);
    },
  });
  return <PreviewDialog write={write} danger onClose={props.onClose} title={t.gray.stopTitle(at.dataId)} description={t.gray.stopText} submit={t.gray.stop} />;
}

/** The Adjust, Promote and Roll back buttons of a rollout. */
export function RolloutActions({ rollout }: { rollout: ListenersRollout }) {
  const t = useT();
  // A dialog captures the rollout when it opens, and its write is conditional on that state.
  const [open, setOpen] = useState<{ Shown: typeof AdjustDialog; seen: ListenersRollout }>();
  const show = (Shown: typeof AdjustDialog) => () => setOpen({ Shown, seen: rollout });
  const why = rollout.may === 'r' && t.configs.mayNot;
  return (
    <div className="flex flex-wrap gap-2">
      {rollout.addresses && (
        <Button writes icon={TrendingUp} why={why} onClick={show(AdjustDialog)}>
          {t.rollouts.adjust}
        </Button>
      )}
      <Button writes icon={CheckCheck} why={why} onClick={show(PromoteDialog)}>
        {t.gray.promote}
      </Button>
      <Button writes icon={Undo2} why={why} onClick={show(RollBackDialog)}>
        {t.gray.stop}
      </Button>
      {open && <open.Shown rollout={open.seen} onClose={() => setOpen(undefined)} />}
    </div>
  );
}
