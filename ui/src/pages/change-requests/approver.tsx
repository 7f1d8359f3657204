import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { participantsQuery } from '../../api/teams';
import { useApprovalPolicy } from '../../app/policy';
import { owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { buttonLink } from '../../ui/link';
import { Strip } from '../../ui/states';
import { listed } from '../access/teamsentences';

/** Warns if no other user can approve the current user's change requests in a namespace. */
export function ApproverWarning({ ns }: { ns: string }) {
  const words = useT().changeRequests;
  const me = useMe();
  const approvalPolicy = useApprovalPolicy(ns);
  const entries = approvalPolicy?.approvers ?? [];
  // Only an owner may list the participants. For other users, the policy's entries are all that is known.
  const isOwner = Boolean(me.username) && owns(me, ns);
  const { data } = useQuery({ ...participantsQuery(ns, entries, {}), enabled: isOwner && Boolean(approvalPolicy) });
  if (!approvalPolicy || (isOwner ? !data || data.approvers.hidden > 0 : !entries.length)) return null;
  const approvers = data?.approvers.names ?? entries.filter((one) => !one.endsWith(' (deleted)'));
  const others = approvers.filter((one) => one !== me.username);
  if (others.length) return others.every((one) => me.roles.some((role) => one === `team:${role}`)) && <Strip tone="info">{words.ownTeamApproves}</Strip>;
  const submitters = data?.submitters.names.filter((one) => one !== me.username);
  const link = isOwner && (
    <Link to="/namespaces" search={{ approval: ns }} target="_blank" className={buttonLink()}>
      {words.addApprover}
    </Link>
  );
  return (
    <Strip action={link}>
      <span className="font-semibold">{approvers.length ? words.onlyApprover : words.noApprover}</span>{' '}
      {approvers.length > 0 && submitters?.length !== 0 && words.askSubmitter(listed(submitters ?? [], 4))} {!isOwner && words.ownerAddsApprover}
    </Strip>
  );
}
