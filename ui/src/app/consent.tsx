import { Lock } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { Said } from '../api/policy';
import { useT } from '../i18n';
import { Checkbox } from '../ui/choice';
import { Field, Input } from '../ui/field';
import { usePolicy, useReviewPolicy } from './policy';

const longest = 500; // letters of a note, as the server takes them

interface Consent {
  /** What is sent to the server. */
  said: Said;
  /** Why it cannot be done yet. */
  why: string | false;
  fields: ReactNode;
  /** The text of the button if the write becomes a draft. */
  submit?: string | undefined;
}

export interface ConsentOptions {
  /** A note is asked for where the namespace wants one. */
  notes?: boolean;
  /** A note may be given where none is wanted, too. */
  offer?: boolean;
  /** The write can be submitted as a draft. */
  drafts?: boolean;
  /** The write's preview says that it requires approval. Use it instead of drafts. */
  approval?: boolean;
}

/** What the policy of a namespace asks for before it is written to: its id, and what the change is for. */
export function useConsent(ns: string | undefined, { notes = true, offer = false, drafts = false, approval = false }: ConsentOptions = {}): Consent {
  const t = useT();
  const policy = usePolicy(ns ?? '');
  const [typed, setTyped] = useState('');
  const [note, setNote] = useState('');
  const review = useReviewPolicy(drafts ? ns : undefined);
  const [direct, setDirect] = useState(false);
  if (ns === undefined) return { said: {}, why: false, fields: null };
  const id = policy.namespaceId;
  const wanted = notes && policy.noteRequired;
  const shown = wanted || (notes && offer) || approval || Boolean(review);
  const propose = approval || (review && !direct) || undefined;
  return {
    said: { confirm: policy.protected ? typed : undefined, note: (shown && note.trim()) || undefined, propose },
    submit: propose && t.drafts.submit,
    why: (policy.protected && typed !== id && t.policy.typeFirst(id)) || (wanted && !note.trim() && t.policy.noteFirst),
    fields: (policy.protected || shown) && (
      <div className="flex flex-col gap-3">
        {(approval || review) && <p className="text-sm text-fg-2">{t.drafts.required}</p>}
        {review?.exempt && <Checkbox checked={direct} onChange={setDirect} label={t.drafts.direct} />}
        {shown && (
          <Field label={wanted ? t.policy.note : t.policy.noteOffered}>
            {(props) => <Input {...props} required={wanted} maxLength={longest} value={note} onChange={(event) => setNote(event.target.value)} />}
          </Field>
        )}
        {policy.protected && (
          <Field
            label={
              <span className="inline-flex items-center gap-1">
                <Lock size={12} aria-hidden className="shrink-0" />
                {t.policy.type(id)}
              </span>
            }
          >
            {(props) => <Input {...props} required value={typed} onChange={(event) => setTyped(event.target.value)} />}
          </Field>
        )}
      </div>
    ),
  };
}
