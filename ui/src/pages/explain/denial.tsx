import type { ClientsClient, ClientsDenial } from '../../api/generated';
import { useT } from '../../i18n';
import { Facts } from '../../ui/page';
import { Time } from '../../ui/time';
import { ApplicationAdvice } from '../access/applicationlink';

type Words = ReturnType<typeof useT>['why']['denial'];

/** Says what a client lacks. */
function describe(words: Words, { user, action, resource, reason, login, endpoint }: ClientsDenial) {
  const reasons: Record<string, string | undefined> = words.reasons;
  if (user) return words.lacks(user, words.permission(action, resource));
  return [reasons[reason ?? ''] ?? words.unauthenticated, login, endpoint].filter(Boolean).join(' · ');
}

const isLogin = (denial: ClientsDenial) => denial.resource === 'login';

/** Returns a client's would-be denials. */
export const observedOf = (client: ClientsClient) => client.denials?.filter((one) => one.observed) ?? [];

/** Says that a client would be denied, for a table row. It is not styled as a problem, because the server may be open on purpose. */
export function ObservedLine({ client }: { client: ClientsClient }) {
  const words = useT().why.denial;
  const reasons = [...new Set(observedOf(client).map((one) => describe(words, one)))];
  if (!reasons.length) return null;
  return <span className="line-clamp-3 text-xs wrap-anywhere text-fg-3">{words.wouldBe(reasons.join('; '))}</span>;
}

/** Lists everything that a client would be denied. */
export function ObservedDenials({ denials }: { denials: ClientsDenial[] }) {
  const words = useT().why.denial;
  return (
    <div className="flex flex-col gap-2 wrap-anywhere">
      <p className="font-medium">{words.wouldBeTitle}</p>
      <ul className="flex flex-col gap-1 text-sm text-fg-2">
        {denials.map((one) => (
          <li key={[one.user, one.reason, one.resource, one.action, one.agent, one.login, one.endpoint].join(' ')}>
            {[describe(words, one), !one.user && !isLogin(one) && words.permission(one.action, one.resource), one.agent].filter(Boolean).join(' · ')} ·{' '}
            <Time at={one.at} />
          </li>
        ))}
      </ul>
    </div>
  );
}

/** The account and the missing permission, for a table row. */
export function DenialLine({ denial }: { denial: ClientsDenial }) {
  const words = useT().why.denial;
  if (!denial.resource) return null;
  return (
    <span className="line-clamp-3 text-xs wrap-anywhere text-fg-2">
      {denial.user || denial.login || denial.endpoint || denial.reason === 'public_password' || isLogin(denial)
        ? describe(words, denial)
        : words.unauthenticated}
    </span>
  );
}

/** Explains a client's latest denied request, and how to fix it. */
export function DenialAnswer({ denial }: { denial: ClientsDenial }) {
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
        <p className="mt-0.5 text-sm text-fg-2">
          {advice.filter(Boolean).join(' ')} {resource && !user && <ApplicationAdvice />}
        </p>
      </div>
      <Facts
        items={[
          resource !== '' && [words.account, user || (denial.login ? describe(words, denial) : words.unauthenticated)],
          resource !== '' && !isLogin(denial) && [words.missing, words.permission(action, resource)],
          [words.last, <Time key="at" at={denial.at} />],
        ]}
      />
    </div>
  );
}
