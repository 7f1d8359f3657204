import { useNavigate } from '@tanstack/react-router';
import type { ClientsClient } from '../../api/generated';
import { moveClient } from '../../api/naming';
import { usePath } from '../../app/query';
import { SaveDialog } from '../../form/dialog';
import { SelectField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';

/** Prompts for the node to move a client to, and explains the consequences. */
export function MoveDialog({ id, client, others, onClose }: { id: string; client: ClientsClient; others: string[]; onClose: () => void }) {
  const t = useT();
  const { ns } = usePath();
  const navigate = useNavigate();
  const form = useForm({
    initial: { to: '' },
    save: ({ values }) => moveClient(id, values.to),
    done: (moved) => t.clients.moved(moved.to),
    stale: [['clients', ns]],
    // Leave the page, because the client gets a new ID when it reconnects, which invalidates this URL.
    then: () => void navigate({ to: '/ns/$ns/clients', params: { ns } }),
  });
  return (
    <SaveDialog form={form} local onClose={onClose} title={t.clients.moveTitle} submit={t.clients.move}>
      <p className="text-sm">{t.clients.moveText(client.registers, client.subscribes)}</p>
      <SelectField form={form} name="to" label={t.clients.moveTo} autoFocus options={[['', t.clients.least], ...others.map((node) => [node, node] as const)]} />
    </SaveDialog>
  );
}
