import { useQuery } from '@tanstack/react-query';
import { Replace, Search, SearchX } from 'lucide-react';
import { useEffect, useState } from 'react';
import type { ReplaceFound } from '../../api/generated';
import { find, type Replacement, type Sought } from '../../api/keys';
import { useAddress } from '../../app/query';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { useStore } from '../../lib/store';
import { absolute } from '../../lib/time';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Field, Input } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { handed } from './link';
import { idOf, Matches, openHits } from './matches';
import { configOf, SpaceWarning } from './parts';
import { Outcomes, ReviewDialog, type Outcome } from './review';

function Results({ sought, found, onDone }: { sought: Sought; found: ReplaceFound; onDone: (outcomes: Outcome[]) => void }) {
  const t = useT();
  const { items } = found;
  // A value search preselects all hits. A key search does not, because the matching keys may be unrelated.
  const [chosen, setChosen] = useState(() => new Set(sought.secretValue ? openHits(items) : []));
  const [replacement, setReplacement] = useState<Replacement>();
  const choose = (ids: string[], on: boolean) => setChosen(new Set(on ? [...chosen, ...ids] : [...chosen].filter((id) => !ids.includes(id))));
  const review = async (value: string) => {
    const selection = items.map((match) => {
      const { namespaceId, groupName, dataId, grayName, md5 } = match;
      return { namespaceId, groupName, dataId, grayName, md5, hits: [...match.hits.keys()].filter((i) => chosen.has(idOf(match, i))) };
    });
    setReplacement({ ...sought, match: found.match, secretReplacement: value, selection: selection.filter((one) => one.hits.length) });
  };
  // The new value may be a password, so it is not trimmed.
  const form = useForm({ initial: { value: '' }, raw: ['value'], save: ({ values }) => review(values.value) });
  const why = (!chosen.size && t.byKey.chooseFirst) || (!form.values.value && t.byKey.valueFirst);
  const caseHint = /\p{LC}/u.test(sought.secretValue) && t.byKey.caseSensitive;
  return (
    <>
      {found.truncated && <Strip>{t.byKey.truncated}</Strip>}
      {found.masked > 0 && <Strip tone="info">{t.byKey.masked(found.masked)}</Strip>}
      {found.unread > 0 && <Strip tone="info">{t.byKey.unread(found.unread)}</Strip>}
      {!items.length && (
        <Card>
          <Blank
            icon={SearchX}
            title={t.byKey.none}
            text={[t.byKey.searched(found.searched), caseHint, sought.secretValue && found.match === 'word' && t.byKey.onlyWholeWords]
              .filter(Boolean)
              .join(' ')}
          />
        </Card>
      )}
      {items.length > 0 && (
        <>
          <p role="status" className="text-sm text-fg-2">
            <span className="font-medium text-fg">
              {t.byKey.found(
                items.reduce((sum, match) => sum + match.hits.length, 0),
                new Set(items.map(configOf)).size,
                new Set(items.map((match) => match.namespaceId)).size,
              )}
            </span>{' '}
            {caseHint} {t.byKey.since(absolute(found.since))} {found.partial && t.byKey.partial}
          </p>
          <Matches items={items} chosen={chosen} onChoose={choose} />
          <form
            aria-label={t.byKey.replace}
            className="z-20 flex flex-wrap items-end gap-2 rounded-xl border border-line bg-raised px-4 py-2.5 shadow-pop sm:sticky sm:bottom-3"
            onSubmit={(event) => {
              event.preventDefault();
              if (!why) form.submit();
            }}
          >
            <TextField
              form={form}
              name="value"
              label={sought.secretValue ? t.byKey.replaceBy : t.byKey.setTo}
              className="flex-[1_1_14rem] [&_input]:font-mono"
            />
            <Button type="submit" look="primary" icon={Replace} why={why}>
              {t.byKey.review(chosen.size)}
            </Button>
            <SpaceWarning value={form.values.value} />
          </form>
        </>
      )}
      {replacement && <ReviewDialog replacement={replacement} onClose={() => setReplacement(undefined)} onDone={onDone} />}
    </>
  );
}

/** Searches all namespaces for a value or a key, shows which clients use it, and replaces it. */
export function ReplacePage() {
  const t = useT();
  const [search, change] = useAddress();
  const key = search.q ?? '';
  const [asked, setAsked] = useState(() => ({ key, secretValue: handed.get(), round: 0 }));
  const [typed, setTyped] = useState<Sought>({ key, secretValue: asked.secretValue });
  const [outcomes, setOutcomes] = useState<Outcome[]>();
  const [wholeWords, setWholeWords] = useState(true);
  const sought: Sought = { key: asked.key, secretValue: asked.secretValue.trim(), match: wholeWords ? 'word' : 'substring' };
  const ask = (next: Sought) => {
    setAsked({ ...next, round: asked.round + 1 });
    setTyped(next);
  };
  // The command palette can also pass a value while this page is open.
  const given = useStore(handed);
  // biome-ignore lint/correctness/useExhaustiveDependencies: only a new value from the palette starts a search.
  useEffect(() => {
    if (given && given !== asked.secretValue) ask({ key: '', secretValue: given });
    handed.set('');
  }, [given]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: only a new key in the URL starts a search.
  useEffect(() => {
    if (key !== asked.key) ask({ key, secretValue: '' });
  }, [key]);
  const ready = Boolean(sought.key || sought.secretValue);
  const query = useQuery({
    queryKey: ['keys', asked, wholeWords],
    queryFn: ({ signal }) => find(sought, signal),
    enabled: ready,
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
  });
  const empty = !(typed.key + typed.secretValue).trim();
  return (
    <>
      <PageHead title={t.byKey.title} text={t.byKey.text} />
      <div className="flex flex-col gap-4">
        <form
          role="search"
          aria-label={t.byKey.title}
          className="flex flex-wrap items-end gap-2"
          onSubmit={(event) => {
            event.preventDefault();
            if (empty) return;
            setOutcomes(undefined);
            ask({ ...typed, key: typed.key.trim() });
            change({ q: typed.key.trim() });
          }}
        >
          <Field label={t.byKey.value} className="flex-[2_1_16rem]">
            {(props) => (
              <Input
                {...props}
                data-filter
                placeholder={t.byKey.valueHint}
                value={typed.secretValue}
                onChange={(event) => setTyped({ ...typed, secretValue: event.target.value })}
              />
            )}
          </Field>
          <Field label={t.byKey.key} className="flex-[1_1_12rem]">
            {(props) => (
              <Input {...props} placeholder="datasource.password" value={typed.key} onChange={(event) => setTyped({ ...typed, key: event.target.value })} />
            )}
          </Field>
          <span className="flex h-8 items-center">
            <Checkbox label={t.byKey.wholeWords} checked={wholeWords} onChange={setWholeWords} />
          </span>
          <Button type="submit" icon={Search} busy={query.isFetching} why={empty && t.byKey.start}>
            {t.byKey.find}
          </Button>
        </form>
        {outcomes && <Outcomes outcomes={outcomes} />}
        {!ready && (
          <Card>
            <Blank icon={Search} title={t.byKey.start} text={t.byKey.startText} />
          </Card>
        )}
        {ready && (
          <Loaded query={query}>
            {(found) => (
              <Results
                key={`${asked.round} ${wholeWords} ${found.items.map((match) => match.md5).join()}`}
                sought={sought}
                found={found}
                onDone={(all) => {
                  setOutcomes(all);
                  ask(sought); // search again for the remaining hits
                }}
              />
            )}
          </Loaded>
        )}
      </div>
    </>
  );
}
