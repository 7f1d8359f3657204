import { useBlocker, useNavigate } from '@tanstack/react-router';
import { AlignLeft, Eye, EyeOff, LockKeyhole, Maximize2, Minimize2, Search, Send, WrapText } from 'lucide-react';
import { useEffect, useMemo, useRef, useState } from 'react';
import { configKeys, getFull, maskToken, mergeEdit, reveal, type ConfigName } from '../../api/config';
import { ApiError } from '../../api/errors';
import { checkRewrite } from '../../api/keys';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { useAddress } from '../../app/query';
import { useServer } from '../../app/server';
import { FormField, SelectField, TextField } from '../../form/fields';
import { editing, useForm, type Form } from '../../form/form';
import { itemsOf } from '../../form/values';
import { useT } from '../../i18n';
import { canFormat, format } from '../../lib/lint/format';
import { lintLimit, typeOf, types } from '../../lib/lint/check';
import type { Problem } from '../../lib/lint/found';
import { secretsIn } from '../../lib/secrets';
import { change, settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { bytes } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import type { EditorHandle } from '../../ui/code/editor';
import { CodeEditor } from '../../ui/code/lazy';
import { Confirm } from '../../ui/confirm';
import { cx } from '../../ui/cx';
import { Input } from '../../ui/field';
import { PageHead } from '../../ui/page';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { complain, say } from '../../ui/toast';
import { Crumbs } from './config';
import { matchedLine } from './match';
import { resume, useDrafts } from './draft';
import { Problems } from './problems';
import { usePublisher } from './publisher';
import { dataIdRule, groupRule, nameHint, tagsRule, textRule } from './rules';
import { Review } from './editreview';
import { ResumeStrip } from './resume';
import { baseOf, type Base, type Fields, type Written } from './edittypes';

const encoder = new TextEncoder();
const metadata = ['type', 'desc', 'app', 'tags'] as const;
const metadataOf = ({ type, desc, app, tags }: Omit<Written, 'content'>) => ({ type, desc, app, tags });

const tagList = (text: string) => itemsOf(text).join(',');

// The form for the name and the metadata. A stored value is not checked, because it is sent only if the user changes it.
function useFields(name: ConfigName, base: Base, fresh: boolean, deleted: boolean) {
  const valuesOf = (version: Base): Fields => ({ dataId: name.dataId, group: name.group, ...metadataOf(version) });
  // The publish itself reports a deletion, which the review then shows.
  const read = () => getFull(name).then(baseOf, (error: unknown) => (error instanceof ApiError && error.missing ? base : Promise.reject(error)));
  const rules = ({ dataId, group, app, tags, desc }: Fields) => ({
    dataId: fresh && dataIdRule(dataId),
    group: fresh && groupRule(group),
    app: app !== base.app && textRule(app),
    tags: tags !== base.tags && tagsRule(tags),
    desc: desc !== base.desc && textRule(desc),
  });
  // Stored tags that differ from the typed ones only in spacing are not a conflict.
  const storedValues = (version: Base): Fields => valuesOf(version.tags === tagList(form.values.tags) ? { ...version, tags: form.values.tags } : version);
  const form: Form<Fields> = useForm({
    initial: valuesOf(base),
    edit: base.exists && !deleted && editing('config', read, storedValues),
    rules,
    params: { groupName: 'group', appName: 'app' },
  });
  return { form, problem: Object.values(rules(form.values)).find(Boolean) };
}

// unsaved is a function because a publish must lift the guard before the next render.
function useLeaveGuard(unsaved: () => boolean, save: () => void) {
  const blocks = () => {
    save();
    return unsaved();
  };
  return useBlocker({ shouldBlockFn: blocks, enableBeforeUnload: blocks, withResolver: true });
}

interface Props {
  name: ConfigName;
  base: Base;
  latest: Base;
  fresh?: boolean;
  /** The number of masked secrets, and the reason why the user cannot reveal them. */
  secrets?: { count: number; why: string | false } | undefined;
}

/** The config editor form. The user always reviews the changes before they are published. */
export function EditForm({ name, base: first, latest, fresh = false, secrets }: Props) {
  const t = useT();
  const has = useServer();
  const navigate = useNavigate();
  const [search] = useAddress();
  const { wrap } = useStore(settings);
  const editor = useRef<EditorHandle>(null);
  const published = useRef(false);
  const [base, setBase] = useState(first);
  const [content, setContent] = useState(first.content);
  const deleted = !fresh && !latest.exists;
  const { form, problem } = useFields(name, base, fresh, deleted);
  const { dataId, group } = form.values;
  const written: Written = { ...metadataOf(form.values), content };
  const typed = useRef('');
  typed.current = content;
  const publisher = usePublisher({ ...form.values, content });
  const [problems, setProblems] = useState<Problem[]>([]);
  const [cursor, setCursor] = useState<[number, number]>([1, 1]);
  const [tall, setTall] = useState(false);
  const [reviewing, setReviewing] = useState(false);
  const [hiding, setHiding] = useState(() => settings.get().secrets);
  const [revealed, setRevealed] = useState(false);
  const masked = base.content.includes(maskToken);
  const secret = useMemo(() => !masked && secretsIn(base.content).length > 0, [masked, base.content]);
  const dirty = content !== base.content || metadata.some((field) => field in form.changed);
  const size = encoder.encode(written.content).length;
  const target = { ns: name.ns, group, dataId };
  const drafts = useDrafts(
    name,
    fresh,
    dirty ? { ...written, group, dataId, base: base.md5, from: { ...metadataOf(base), content: base.content } } : undefined,
  );
  const guard = useLeaveGuard(() => dirty && !published.current, drafts.save);
  const reload = () => void client.invalidateQueries({ queryKey: configKeys.full(name) });
  const uncover = useAction({
    run: async (edited: string) => {
      await reveal(name, { md5: base.md5 });
      return mergeEdit(name, { type: written.type, baseMd5: base.md5, baseContent: base.content, content: edited, expect: base.md5, masked: false });
    },
    then: (filled, edited) => {
      setBase({ ...base, content: filled.current });
      if (typed.current === edited) setContent(filled.content ?? edited); // otherwise the user typed meanwhile, and the masks stay
      setRevealed(true);
      setHiding(false);
    },
    fail: () => {
      reload();
      return false;
    },
  });

  const why =
    problem ||
    (!written.content.trim() && t.edit.empty) ||
    (size > has.limits.maxContent && t.edit.tooLarge(bytes(has.limits.maxContent))) ||
    (!fresh && !deleted && !dirty && t.edit.unchanged) ||
    ((fresh || deleted) && written.content.includes(maskToken) && t.secrets.inContent);
  const review = () => (why ? complain(new Error(why)) : setReviewing(true));
  const tidy = async () => {
    const { type, content: baseContent } = written;
    if (!canFormat(type)) throw new Error(t.edit.noFormatter(type.toUpperCase()));
    const content = await format(type, baseContent);
    if (content === undefined) throw new Error(t.edit.cannotFormat);
    if (content === baseContent) return;
    const { checked, conflicts } = size > lintLimit ? { checked: false, conflicts: [] } : await checkRewrite({ type, dataId, content, baseContent });
    // Only the YAML formatter rewrites tokens, so only its result must be verified.
    if (!checked && type === 'yaml') throw new Error(t.edit.cannotVerifyFormat);
    if (conflicts.length) throw new Error(t.edit.formatChanges(conflicts.slice(0, 5).join(', ')));
    if (typed.current === baseContent) editor.current?.replace(content); // otherwise the user typed during the check
  };
  const named = (value: string) => {
    form.set('dataId', value);
    form.set('type', typeOf(value.trim()) || written.type);
  };
  const forget = () => {
    published.current = true;
    drafts.end();
  };
  const finish = (tab: string) => {
    forget();
    void navigate({ to: '/ns/$ns/configs/$group/$name', params: { ns: name.ns, group, name: dataId }, search: { tab }, ignoreBlocker: true });
  };
  // A publish whose response was lost becomes the base of any edits that the user has made since.
  const arrived = (version: Base) => {
    say(t.edit.done);
    setReviewing(false);
    if (!publisher.editedSince) finish('listeners');
    else setBase(version);
  };
  const own = fresh || latest.md5 === base.md5 ? undefined : publisher.ownContent(latest);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the publish is reported once, when it arrives.
  useEffect(() => {
    if (own !== undefined && !published.current) arrived({ ...latest, content: own });
  }, [own]);
  const back = () =>
    void (fresh
      ? navigate({ to: '/ns/$ns/configs', params: { ns: name.ns } })
      : navigate({ to: '/ns/$ns/configs/$group/$name', params: { ns: name.ns, group, name: dataId } }));

  return (
    <>
      <PageHead
        title={fresh ? t.configs.create : name.dataId}
        crumbs={<Crumbs ns={name.ns} group={fresh ? 'DEFAULT_GROUP' : group} />}
        actions={
          <>
            <Button onClick={back}>{t.common.cancel}</Button>
            <Button writes look="primary" icon={Send} why={why} onClick={() => setReviewing(true)}>
              {t.edit.review}
            </Button>
          </>
        }
      />
      <div className="mb-3 flex flex-col gap-2 empty:hidden">
        {drafts.offers.map((offer) => (
          <ResumeStrip
            key={offer.key}
            draft={offer.draft}
            base={base}
            name={fresh ? offer.draft.dataId : ''}
            onTake={() => {
              const resumed = resume(offer.draft, base);
              drafts.take(offer);
              setBase(resumed.base);
              setContent(resumed.written.content);
              for (const field of metadata) form.set(field, resumed.written[field]);
              form.set('group', offer.draft.group);
              form.set('dataId', offer.draft.dataId);
            }}
            onDrop={() => drafts.discard(offer)}
          />
        ))}
        {secrets && (masked || !revealed) && (
          <Strip
            tone="info"
            icon={LockKeyhole}
            action={
              <Button
                icon={Eye}
                why={secrets.why || (latest.md5 !== base.md5 && t.secrets.mergeFirst)}
                busy={uncover.isPending}
                onClick={() => uncover.mutate(content)}
              >
                {t.secrets.revealToEdit}
              </Button>
            }
          >
            {t.secrets.hidden(secrets.count)} {t.secrets.kept}
          </Strip>
        )}
        {drafts.failed && <Strip>{t.edit.notSaved}</Strip>}
        {deleted && (
          <Strip>
            {t.edit.deleted} {content.includes(maskToken) && t.secrets.deleted}
          </Strip>
        )}
        {!deleted && latest.md5 !== base.md5 && own === undefined && (
          <Strip action={<Button onClick={() => setReviewing(true)}>{t.edit.viewMerge}</Button>}>{t.edit.published(latest.user)}</Strip>
        )}
      </div>
      <div className="mb-3 grid grid-cols-2 gap-3 lg:grid-cols-6">
        {fresh && (
          <FormField form={form} name="dataId" label={t.configs.dataId} hint={nameHint()} className="max-sm:col-span-2 lg:col-span-4">
            {(props) => (
              <Input {...props} autoFocus required value={form.typed.dataId} onChange={(event) => named(event.target.value)} placeholder="application.yaml" />
            )}
          </FormField>
        )}
        {fresh && <TextField form={form} name="group" label={t.common.group} className="max-sm:col-span-2 lg:col-span-2" required />}
        <SelectField form={form} name="type" label={t.configs.type} options={[...new Set([...types, written.type])].map((type) => [type, type])} />
        <TextField form={form} name="app" label={t.configs.app} />
        <TextField form={form} name="tags" label={t.edit.tags} className="lg:col-span-2" />
        <TextField form={form} name="desc" label={t.common.description} className="lg:col-span-2" />
      </div>
      <div
        className={cx(
          'flex flex-col overflow-hidden border border-line bg-surface',
          tall ? 'fixed inset-0 z-30' : 'h-[calc(100dvh-17rem)] min-h-80 rounded-xl',
        )}
      >
        <div className="flex flex-wrap items-center gap-x-1 border-b border-line px-2 py-0.5">
          <IconButton label={t.editor.search} icon={Search} onClick={() => editor.current?.openSearch()} />
          <IconButton label={t.edit.format} icon={AlignLeft} onClick={() => void tidy().catch(complain)} />
          <IconButton
            label={t.edit.wrap}
            icon={WrapText}
            aria-pressed={wrap}
            onClick={() => change({ wrap: !wrap })}
            className={wrap ? 'bg-accent-soft text-accent-text' : ''}
          />
          {secret && (
            <IconButton label={hiding ? t.config.secretsShow : t.config.secretsHide} icon={hiding ? Eye : EyeOff} onClick={() => setHiding(!hiding)} />
          )}
          <IconButton label={tall ? t.edit.small : t.edit.tall} icon={tall ? Minimize2 : Maximize2} onClick={() => setTall(!tall)} />
          {written.content.length > lintLimit && <span className="px-2 text-xs text-fg-2">{t.edit.tooLargeToCheck}</span>}
          {dirty && <Badge level="warn">{t.edit.unpublished}</Badge>}
          <span className="ml-auto px-2 text-xs text-fg-2 tabular-nums">
            {t.edit.at(cursor[0], cursor[1])} · {bytes(size)} / {bytes(has.limits.maxContent)}
          </span>
          {tall && (
            <Button writes look="primary" icon={Send} why={why} onClick={() => setReviewing(true)}>
              {t.edit.review}
            </Button>
          )}
        </div>
        <div className="flex min-h-0 flex-1">
          <div className="min-w-0 flex-1">
            <CodeEditor
              ref={editor}
              autoFocus={!fresh}
              foundLine={matchedLine(first.content, search)}
              value={written.content}
              type={written.type}
              label={t.config.contentOf(dataId || t.configs.create)}
              original={fresh ? undefined : base.content}
              hidden={secret && hiding ? t.config.secret : undefined}
              onChange={setContent}
              onProblems={setProblems}
              onCursor={(line, column) => setCursor([line, column])}
              onSubmit={review}
            />
          </div>
        </div>
        <Problems problems={problems} onGo={({ line, column }) => editor.current?.goTo(line, column)} />
      </div>
      {reviewing && (
        <Review
          name={target}
          base={base}
          latest={latest}
          form={form}
          publisher={publisher}
          written={{ ...written, tags: tagList(written.tags) }}
          problems={problems}
          masks={!masked && hiding}
          revealed={revealed}
          fresh={fresh}
          onClose={() => setReviewing(false)}
          onMerged={(merged, on) => {
            setBase(on);
            setContent(merged);
            reload();
          }}
          onArrived={arrived}
          onDone={finish}
          onProposed={forget}
        />
      )}
      <Confirm
        local
        open={guard.status === 'blocked'}
        onClose={() => guard.reset?.()}
        title={t.edit.leaveTitle}
        submit={t.edit.leave}
        onConfirm={() => guard.proceed?.()}
      >
        <p>{drafts.failed ? t.edit.notSaved : t.edit.leaveText}</p>
      </Confirm>
    </>
  );
}
