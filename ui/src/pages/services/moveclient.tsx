import { useNavigate } from '@tanstack/react-router';
import { Shuffle } from 'lucide-react';
import { useState } from 'react';
import type { Client } from '../../api/fleet';
import { moveClient } from '../../api/naming';
import { useAction } from '../../app/mutate';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { Field, Select } from '../../ui/field';

/** Prompts for the node to move a client to, and explains the consequences. */
export function MoveDialog({ id, client, others, onClose }: { id: string; client: Client; others: string[]; onClose: () => void }) {
  const t = useT();
  const { ns } = usePath();
  const navigate = useNavigate();
  const [to, setTo] = useState('');
  const action = useAction({
    run: () => moveClient(id, to),
    done: (moved) => t.clients.moved(moved.to),
    stale: [['clients', ns]],
    // Leave the page, because the client gets a new ID when it reconnects, which invalidates this URL.
    then: () => void navigate({ to: '/ns/$ns/clients', params: { ns } }),
  });
  return (
    <Dialog
      open
      onClose={onClose}
      title={t.clients.moveTitle}
      footer={
        <>
          <Button autoFocus onClick={onClose}>
            {t.common.cancel}
          </Button>
          <Button look="primary" icon={Shuffle} busy={action.isPending} onClick={() => action.mutate()}>
            {t.clients.move}
          </Button>
        </>
      }
    >
      <p className="text-sm">{t.clients.moveText(client.registers, client.subscribes)}</p>
      <Field label={t.clients.moveTo}>
        {(props) => (
          <Select {...props} value={to} onChange={(event) => setTo(event.target.value)}>
            <option value="">{t.clients.least}</option>
            {others.map((node) => (
              <option key={node}>{node}</option>
            ))}
          </Select>
        )}
      </Field>
    </Dialog>
  );
}
