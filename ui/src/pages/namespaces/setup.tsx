import { ShieldCheck } from 'lucide-react';
import { useState } from 'react';
import { useNamespace, useNamespaceOptions } from '../../app/namespace';
import { useAddress } from '../../app/query';
import { owns, ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { Field, Select } from '../../ui/field';
import { PolicyForm } from './policy';

/** A button and its dialogs. The URL parameter approval opens them, and holds a namespace ID, or * to prompt for one. */
export function SetUpApproval() {
  const t = useT();
  const me = useMe();
  const [{ approval }, change] = useAddress();
  const [picked, setPicked] = useState(useNamespace());
  const options = useNamespaceOptions()?.filter((one) => owns(me, one.value)) ?? [];
  if (!ownsSome(me)) return null;
  const ns = (options.find((one) => one.value === picked) ?? options[0])?.value;
  const close = () => change({ approval: undefined });
  return (
    <>
      <Button writes icon={ShieldCheck} onClick={() => change({ approval: '*' })}>
        {t.changeRequests.setUp}
      </Button>
      {approval === '*' && ns && (
        <FormDialog
          open
          onClose={close}
          title={t.changeRequests.setUp}
          description={t.changeRequests.setUpText}
          submit={t.changeRequests.next}
          onSubmit={() => change({ approval: ns })}
        >
          <Field label={t.common.namespace}>
            {(props) => (
              <Select {...props} autoFocus value={ns} onChange={(event) => setPicked(event.target.value)}>
                {options.map(({ value, label }) => (
                  <option key={value} value={value}>
                    {label}
                  </option>
                ))}
              </Select>
            )}
          </Field>
        </FormDialog>
      )}
      {approval && options.some((one) => one.value === approval) && <PolicyForm key={approval} ns={approval} setUp onClose={close} />}
    </>
  );
}
