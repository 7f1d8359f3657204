import type { Answering } from '../../api/types';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';

/** Names the nodes whose backups are missing from the list. */
export function UnlistedNodes({ nodes = [], className }: { nodes?: Answering[]; className?: string }) {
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
