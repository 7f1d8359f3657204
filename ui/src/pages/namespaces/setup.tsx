import { ShieldCheck } from 'lucide-react';
import { useNamespace, useNamespaceOptions } from '../../app/namespace';
import { useAddress } from '../../app/query';
import { owns, ownsSome, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { SelectField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import type { Option } from '../../ui/picker';
import { PolicyForm } from './policy';

function ChooseNamespace({ options, onChoose, onClose }: { options: Option[]; onChoose: (ns: string) => void; onClose: () => void }) {
  const t = useT();
  const words = t.changeRequests;
  const here = useNamespace();
  const form = useForm({
    initial: { ns: (options.find((one) => one.value === here) ?? options[0]!).value },
    save: async ({ values }) => onChoose(values.ns),
  });
  return (
    <SaveDialog form={form} sticky={false} onClose={onClose} title={words.setUp} description={words.setUpText} submit={words.next}>
      <SelectField form={form} name="ns" label={t.common.namespace} autoFocus options={options.map(({ value, label }) => [value, label])} />
    </SaveDialog>
  );
}

/** A button and its dialogs. The URL parameter approval opens them, and holds a namespace ID, or * to prompt for one. */
export function SetUpApproval() {
  const t = useT();
  const me = useMe();
  const [{ approval }, change] = useAddress();
  const options = useNamespaceOptions()?.filter((one) => owns(me, one.value)) ?? [];
  if (!ownsSome(me)) return null;
  const close = () => change({ approval: undefined });
  return (
    <>
      <Button writes icon={ShieldCheck} onClick={() => change({ approval: '*' })}>
        {t.changeRequests.setUp}
      </Button>
      {approval === '*' && options.length > 0 && <ChooseNamespace options={options} onChoose={(ns) => change({ approval: ns })} onClose={close} />}
      {approval && options.some((one) => one.value === approval) && <PolicyForm key={approval} ns={approval} setUp onClose={close} />}
    </>
  );
}
