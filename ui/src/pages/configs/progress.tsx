import { Pause, Play } from 'lucide-react';
import { useState } from 'react';
import type { ListenersRollout, RolloutProgress } from '../../api/generated';
import { configOf, halt, staleAfter } from '../../api/rollouts';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { Card } from '../../ui/page';
import { State } from '../../ui/status';
import { causeText } from './health';
import { AdjustDialog } from './rolloutactions';

const looks = {
  passed: ['ok', 'border-ok'],
  running: ['gray', 'border-canary'],
  waiting: ['warn', 'border-warn-fill'],
  paused: ['warn', 'border-warn-fill'],
  promoted: ['ok', 'border-ok'],
  rolledBack: ['bad', 'border-bad'],
  skipped: ['unknown', 'border-line'],
  ahead: ['unknown', 'border-line'],
} as const;

function PauseOrResume({ rollout, paused }: { rollout: ListenersRollout; paused: boolean }) {
  const t = useT();
  const at = configOf(rollout);
  const [resuming, setResuming] = useState<ListenersRollout>();
  const pause = useAction({ run: () => halt(at), stale: staleAfter(at) });
  return (
    <>
      <Button
        writes
        icon={paused ? Play : Pause}
        why={rollout.may === 'r' && t.configs.mayNot}
        busy={pause.isPending}
        onClick={() => (paused ? setResuming(rollout) : pause.mutate())}
      >
        {paused ? t.auto.resume : t.serviceRollouts.actions.hold}
      </Button>
      {resuming && <AdjustDialog resume rollout={resuming} onClose={() => setResuming(undefined)} />}
    </>
  );
}

/** Shows the stages of an automatic rollout, or its outcome. rollout is undefined after the end. */
export function ProgressCard({ progress, rollout }: { progress: RolloutProgress; rollout: ListenersRollout | undefined }) {
  const t = useT();
  const { state, stages, share, stageSeconds } = progress;
  const names = [...stages.map((stage) => (stage ? `${stage}%` : t.auto.canaries)), t.auto.promotion];
  const current = state === 'promoted' ? stages.length : stages.findLastIndex((stage) => stage <= share);
  const isSkipped = (i: number) => share < 100 && stages[i]! >= share && state === 'promoted'; // a user promoted early
  return (
    <Card title={rollout ? t.auto.title : t.auto.last} actions={rollout && <PauseOrResume rollout={rollout} paused={state === 'paused'} />}>
      <ol aria-label={t.auto.stages} className="grid grid-cols-[repeat(auto-fit,minmax(7rem,1fr))] gap-2 text-sm">
        {names.map((name, i) => {
          const step = isSkipped(i) ? 'skipped' : i < current ? 'passed' : i > current ? 'ahead' : state;
          const [level, border] = looks[step];
          return (
            <li key={name} aria-current={i === current && 'step'} className={cx('border-t-4 pt-1.5', border, i === current ? 'font-semibold' : 'text-fg-2')}>
              <p>{name}</p>
              <State level={level} className="text-xs">
                {t.auto.steps[step]}
              </State>
            </li>
          );
        })}
      </ol>
      <p role="status" className="mt-3 text-sm wrap-anywhere">
        {causeText(t, progress)} {state === 'running' ? t.auto.running(duration(stageSeconds)) : t.auto.states[state]}
      </p>
    </Card>
  );
}
