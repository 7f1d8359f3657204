import type { ServiceAttributeChange } from '../../api/generated';
import { useT } from '../../i18n';
import { Facts } from '../../ui/page';
import { attributeName } from '../preview/words';

/** Lists differences in the type, application, tags and description of a config. */
export function AttributeChanges({ changes = [] }: { changes: ServiceAttributeChange[] | undefined }) {
  const t = useT();
  if (!changes.length) return null;
  const items = changes.map(
    (one) =>
      [
        attributeName(t, one),
        <>
          <del className="text-bad">{one.before || t.changes.unset}</del> <span aria-hidden>→</span>{' '}
          <ins className="text-ok no-underline">{one.after || t.changes.unset}</ins>
        </>,
      ] as const,
  );
  return <Facts items={items} />;
}
