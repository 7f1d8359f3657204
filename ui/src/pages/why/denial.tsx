import type { Denial } from '../../api/fleet';
import { useT } from '../../i18n';
import { Facts } from '../../ui/page';
import { Time } from '../../ui/time';

/** The account and the missing permission, for a table row. */
export function DenialLine({ denial }: { denial: Denial }) {
  const words = useT().why.denial;
  if (!denial.resource) return null;
  return (
    <span className="line-clamp-3 text-xs wrap-anywhere text-fg-2">
      {denial.user ? words.lacks(denial.user, words.permission(denial.action, denial.resource)) : words.unauthenticated}
    </span>
  );
}

/** Explains a client's latest denied request, and how to fix it. */
export function DenialAnswer({ denial }: { denial: Denial }) {
  const words = useT().why.denial;
  const { user, resource, action, namespaceName, namespaceId } = denial;
  const advice = [
    !resource && words.hidden,
    resource && !user && words.loginAdvice,
    namespaceName && namespaceId ? words.namespaceAdvice(namespaceName, namespaceId) : user && words.grantAdvice,
  ];
  return (
    <div className="flex flex-col gap-3 wrap-anywhere">
      <div>
        <p className="font-medium">{words.title}</p>
        <p className="mt-0.5 text-sm text-fg-2">{advice.filter(Boolean).join(' ')}</p>
      </div>
      <Facts
        items={[
          resource !== '' && [words.account, user || words.unauthenticated],
          resource !== '' && [words.missing, words.permission(action, resource)],
          [words.last, <Time key="at" at={denial.at} />],
        ]}
      />
    </div>
  );
}
