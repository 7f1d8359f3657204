import type { PeersAnswer } from '../../api/generated';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';

/** Names the nodes whose backups are missing from the list. */
export function UnlistedNodes({ nodes = [], className }: { nodes?: PeersAnswer[]; className?: string }) {
  const t = useT();
  const unlisted = nodes.filter((node) => !node.ok).map((node) => node.address);
  return (
    unlisted.length > 0 && (
      <div className={className}>
        <Strip>{t.backups.unlisted(unlisted.join(', '))}</Strip>
      </div>
    )
  );
}
