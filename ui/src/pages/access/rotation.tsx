import { useState, type ReactNode } from 'react';
import { accessKeys } from '../../api/access';
import { endRotation, rotatePassword, type RotationEnd } from '../../api/applications';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { CopyButton } from '../../ui/copybutton';
import { Dialog, FormDialog } from '../../ui/dialog';
import { Strip } from '../../ui/states';
import { useClientGuard } from './clients';

interface Props {
  name: string;
  onClose: () => void;
}

function Credential({ label, value, copyLabel }: { label: string; value: string; copyLabel: string }) {
  return (
    <div className="flex flex-col gap-1">
      <span className="text-xs font-medium text-fg-2">{label}</span>
      <div className="flex items-center gap-2 rounded-lg bg-sunken py-1 pr-1 pl-3">
        <code className="min-w-0 flex-1 font-mono text-sm wrap-anywhere select-all">{value}</code>
        <CopyButton text={value} label={copyLabel} />
      </div>
    </div>
  );
}

/** Shows a generated password, which the server returns only once. */
export function NewPassword({ name, password, title, onClose, children }: Props & { password: string; title: string; children: ReactNode }) {
  const t = useT();
  const words = t.applications;
  return (
    <Dialog
      open
      sticky
      size="medium"
      onClose={onClose}
      title={title}
      description={words.once}
      footer={
        <Button look="primary" onClick={onClose}>
          {t.common.close}
        </Button>
      }
    >
      <Credential label={t.login.user} value={name} copyLabel={words.copyUsername} />
      <Credential label={words.password} value={password} copyLabel={words.copyPassword} />
      {children}
    </Dialog>
  );
}

export function Rotate({ name, onClose }: Props) {
  const words = useT().applications;
  const [password, setPassword] = useState('');
  const rotate = useAction({
    run: () => rotatePassword(name),
    stale: [accessKeys.all],
    then: (result) => setPassword(result.password ?? ''),
    fail: () => {
      void client.invalidateQueries({ queryKey: accessKeys.all }); // a rotation may have started nevertheless
      return false;
    },
  });
  const nacos = <Strip tone="info">{words.nacosAcceptsNew}</Strip>;
  if (password)
    return (
      <NewPassword name={name} password={password} title={words.rotated(name)} onClose={onClose}>
        <p className="text-sm">{words.deployText}</p>
        {nacos}
      </NewPassword>
    );
  return (
    <FormDialog
      open
      onClose={() => rotate.isPending || onClose()} // closing now would lose the password
      title={words.rotateTitle(name)}
      submit={words.rotate}
      busy={rotate.isPending}
      onSubmit={() => rotate.mutate()}
    >
      <p className="text-sm">{words.rotateText}</p>
      {nacos}
    </FormDialog>
  );
}

export function EndRotation({ name, end, onClose }: Props & { end: RotationEnd }) {
  const words = useT().applications;
  const { title, text, submit, done } = words.ends[end];
  const guard = useClientGuard(name, [end === 'finish' ? 'previous' : 'current']);
  const action = useAction({
    run: () => endRotation(name, end, guard.force),
    done: ({ ended, cutOff }) => (ended ? [done(name), cutOff.length && words.cutOff(cutOff.length)].filter(Boolean).join(' ') : words.noRotation(name)),
    stale: [accessKeys.all],
    then: onClose,
    fail: guard.fail,
  });
  return (
    <Confirm open onClose={onClose} title={title(name)} submit={submit} busy={action.isPending} onConfirm={() => action.mutate()}>
      <p>{text}</p>
      {guard.notice}
    </Confirm>
  );
}
