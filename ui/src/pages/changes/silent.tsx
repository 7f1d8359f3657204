import type { PeersAnswer } from '../../api/generated';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';

/** Lists the unreachable nodes, whose entries may be missing from a list. */
export function SilentNodes({ pages }: { pages: { nodes?: PeersAnswer[] | null }[] }) {
  const words = useT().changes;
  const silent = [
    ...new Set(
      pages
        .flatMap((page) => page.nodes ?? [])
        .filter((node) => !node.ok)
        .map((node) => node.address),
    ),
  ];
  return (
    silent.length > 0 && (
      <div className="gutter py-2">
        <Strip>{words.silent(silent.join(', '))}</Strip>
      </div>
    )
  );
}
