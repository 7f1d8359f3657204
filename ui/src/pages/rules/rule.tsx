import { useQuery } from '@tanstack/react-query';
import { Link, useBlocker, useNavigate } from '@tanstack/react-router';
import { Send, Trash2 } from 'lucide-react';
import { useEffect, useState } from 'react';
import type { RulesKind, TrafficRuleView } from '../../api/generated';
import { absent, catalogQuery, deleteRule, getRule, ruleKeys, type RuleRef } from '../../api/rules';
import { client } from '../../app/client';
import { useConsent } from '../../app/consent';
import { useAction } from '../../app/mutate';
import { useAddress, usePath } from '../../app/query';
import { FormError } from '../../form/errors';
import { FieldGroup } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { ConfigLink, linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { RuleForm } from './form';
import { useReview } from './review';
import { fromParts, initial, membersOf, toParts, wordFor } from './values';
import { ApproverWarning } from '../change-requests/approver';

function Crumbs() {
  const t = useT();
  const { ns, group } = usePath();
  return (
    <>
      <Link to="/ns/$ns/rules" params={{ ns }} className={linkLook}>
        {t.rules.title}
      </Link>
      <span aria-hidden>/</span>
      <span>{group}</span>
    </>
  );
}

function Delete({ at, md5, onClose }: { at: RuleRef; md5: string; onClose: () => void }) {
  const t = useT();
  const ns = at.namespaceId;
  const consent = useConsent(ns, { changeRequests: true });
  const navigate = useNavigate();
  const remove = useAction({
    run: () => deleteRule(at, md5, consent.said),
    stale: [ruleKeys.all(ns)],
    then: () => void navigate({ to: '/ns/$ns/rules', params: { ns }, ignoreBlocker: true }),
  });
  return (
    <FormDialog
      open
      danger
      title={t.rules.deleteTitle(at.dataId)}
      description={t.rules.deleteText}
      submit={consent.submit ?? t.common.delete}
      why={consent.why}
      busy={remove.isPending}
      onClose={onClose}
      onSubmit={() => remove.mutate()}
    >
      {consent.said.propose && <ApproverWarning ns={ns} />}
      {consent.fields}
    </FormDialog>
  );
}

// A new rule opens with one entry to fill in.
function startOf(kind: RulesKind, rule: TrafficRuleView): unknown {
  if (rule.md5 !== absent) return rule.value;
  return kind.root.item ? initial(kind.root) : { ...membersOf(initial(kind.root)), ...membersOf(rule.value) };
}

// Also updates the cache, so that the page and the form describe the same version.
async function readRule(at: RuleRef): Promise<TrafficRuleView> {
  const rule = await getRule(at);
  client.setQueryData(ruleKeys.one(at), rule);
  return rule;
}

function Editor({ at, kind, rule }: { at: RuleRef; kind: RulesKind; rule: TrafficRuleView }) {
  const t = useT();
  const valuesOf = (stored: TrafficRuleView) => ({ parts: toParts(kind.root, startOf(kind, stored)) });
  const form = useForm({ initial: valuesOf(rule), edit: editing('rule', () => readRule(at), valuesOf), raw: ['parts'] });
  const { isEdited } = form;
  const [deleting, setDeleting] = useState('');
  const review = useReview(() => form.reset(form.values));
  // The form does not submit itself, because a new or invalid rule can be reviewed without an edit.
  const submit = useAction({
    run: async () => {
      form.showError(undefined);
      const { values, stored } = await form.prepare();
      await review.start({ ...at, expect: stored!.md5, content: JSON.stringify(fromParts(kind.root, values.parts)) });
    },
    fail: (error) => {
      form.showError(error);
      return true;
    },
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: without edits, the form shows the server's latest version.
  useEffect(() => {
    if (isEdited) return;
    form.reset(valuesOf(rule));
    review.forget();
  }, [rule.md5, isEdited]);
  const guard = useBlocker({ shouldBlockFn: () => isEdited, enableBeforeUnload: () => isEdited, withResolver: true });
  const problems = review.problems ?? rule.problems;
  const exists = rule.md5 !== absent;
  const refused = (rule.may ?? 'r') === 'r' && t.configs.mayNot;
  const link = (text: string, tab = '') => (
    <ConfigLink ns={at.namespaceId} group={at.groupName} dataId={at.dataId} tab={tab} className="py-1">
      {text}
    </ConfigLink>
  );
  return (
    <>
      <PageHead
        title={at.dataId}
        crumbs={<Crumbs />}
        badges={
          <Badge level="info">
            {kind.product} · {wordFor(t.rules.kinds, kind.id)}
          </Badge>
        }
        text={wordFor(t.rules.reads, kind.product)}
        actions={
          <>
            {exists && !kind.path && (
              <Button writes icon={Trash2} why={refused} onClick={() => setDeleting(rule.md5)}>
                {t.common.delete}
              </Button>
            )}
            <Button
              writes
              look="primary"
              icon={Send}
              busy={submit.isPending}
              why={refused || (exists && !rule.problems.length && form.why)}
              onClick={() => submit.mutate()}
            >
              {t.edit.review}
            </Button>
          </>
        }
      />
      <div className="flex flex-col gap-3">
        {exists && (
          <div className="flex flex-wrap gap-x-5 text-sm">
            {link(t.rules.raw)}
            {link(t.rules.history, 'history')}
            {link(t.rules.whoHasIt, 'listeners')}
            {link(t.rules.gray, 'gray')}
          </div>
        )}
        {refused && <Strip tone="info">{refused}</Strip>}
        <FormError form={form} />
        {problems.length > 0 && <Strip tone="bad">{t.rules.ignored}</Strip>}
        {rule.unreadable ? (
          <Strip tone="bad">
            {t.rules.unreadable} {rule.unreadable}
          </Strip>
        ) : (
          <Card>
            <FieldGroup form={form} name="parts" className="gap-3">
              <RuleForm
                schema={kind.root}
                value={fromParts(kind.root, form.typed.parts)}
                path=""
                problems={problems}
                onChange={(next) => refused || form.set('parts', toParts(kind.root, next))}
              />
            </FieldGroup>
          </Card>
        )}
      </div>
      {review.dialog}
      {deleting && <Delete at={at} md5={deleting} onClose={() => setDeleting('')} />}
      <Confirm
        local
        open={guard.status === 'blocked'}
        onClose={() => guard.reset?.()}
        title={t.edit.leaveTitle}
        submit={t.edit.leave}
        onConfirm={() => guard.proceed?.()}
      >
        <p>{t.rules.leaveText}</p>
      </Confirm>
    </>
  );
}

/** The editor of one config's rules. */
export function RulePage() {
  const { ns, group, name } = usePath();
  const at = { namespaceId: ns, groupName: group, dataId: name, kind: useAddress()[0].kind };
  const catalog = useQuery(catalogQuery);
  const query = useQuery({ queryKey: ruleKeys.one(at), queryFn: () => getRule(at) });
  const head = { title: name, crumbs: <Crumbs /> };
  return (
    <Loaded query={catalog} {...head}>
      {({ kinds }) => (
        <Loaded query={query} {...head}>
          {(rule) => <Editor key={JSON.stringify(at)} at={at} kind={kinds.find((kind) => kind.id === rule.kind)!} rule={rule} />}
        </Loaded>
      )}
    </Loaded>
  );
}
