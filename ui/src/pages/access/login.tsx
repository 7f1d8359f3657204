import { useQuery } from '@tanstack/react-query';
import { type ClaimSource, loginReportQuery } from '../../api/access';
import type { AuthGroupClaim, AuthLoginReport } from '../../api/generated';
import { useT } from '../../i18n';
import { Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { State } from '../../ui/status';
import { Time } from '../../ui/time';

const sources: ClaimSource[] = ['idToken', 'accessToken', 'userInfo'];

/** Loads the login report of a single sign-on user. A local user with the same prefix has no groups. */
export function useLoginReport(user: string, groups: string[] | undefined) {
  return useQuery({ ...loginReportQuery(user), enabled: user.startsWith('OIDC_') && groups !== undefined });
}

function ClaimValues({ claim, adminRole }: { claim: AuthGroupClaim; adminRole: string }) {
  const words = useT().access.login;
  return (
    <div className="flex flex-col gap-0.5">
      <span>
        {claim.values.join(', ') || '–'} <span className="text-fg-3">({words.sources[claim.source]})</span>
      </span>
      {claim.admin && <span>{words.makesAdmin(adminRole)}</span>}
      {claim.unknown && (
        <>
          <State level="warn">{words.unknown}</State>
          <span lang="en">{claim.unknown}</span>
        </>
      )}
    </div>
  );
}

function Report({ report }: { report: AuthLoginReport }) {
  const t = useT();
  const words = t.access.login;
  const { login } = report;
  return (
    <div className="mt-2 flex flex-col gap-3 text-sm">
      <Facts
        items={[
          [words.issuer, report.issuer],
          [words.subject, report.subject],
          report.otherNames.length > 0 && [words.otherNames, report.otherNames.join(', ')],
          login && [login.bearer ? words.tokenIssued : words.loggedIn, <Time key="time" at={login.time} />],
          login && [words.name, login.name && `${login.name} (${login.nameClaim})`],
          ...(login?.groupClaims ?? []).map(
            (claim) => [words.claim(claim.name), <ClaimValues key={claim.name} claim={claim} adminRole={report.adminRole} />] as const,
          ),
          [
            t.access.roles,
            report.roles.length ? report.roles.map(({ role, through }) => <div key={`${role} ${through}`}>{words.through(role, through)}</div>) : '',
          ],
          ...sources.map(
            (source) =>
              login?.claims[source] &&
              ([
                words.claimsIn(words.sources[source]),
                <code key={source} className="font-mono text-xs">
                  {login.claims[source].join(', ')}
                </code>,
              ] as const),
          ),
        ]}
      />
      {!login && <p>{words.notRecorded}</p>}
      {login?.groupClaims.length === 0 && <p>{words.noGroups}</p>}
      {login?.warnings?.map((warning) => (
        <p key={warning} lang="en" className="text-warn wrap-anywhere">
          {warning}
        </p>
      ))}
    </div>
  );
}

/** Shows which claims the last login carried and where each role comes from. */
export function LastLogin({ query }: { query: ReturnType<typeof useLoginReport> }) {
  const words = useT().access.login;
  if (!query.isEnabled) return null;
  return (
    <details open className="border-t border-line pt-3">
      <summary className="cursor-pointer py-1 text-sm font-medium">{words.title}</summary>
      <Loaded query={query}>{(report) => <Report report={report} />}</Loaded>
    </details>
  );
}
