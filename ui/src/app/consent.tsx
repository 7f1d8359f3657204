import { Lock } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { Said } from '../api/policy';
import { useT } from '../i18n';
import { Checkbox } from '../ui/choice';
import { Field, Input } from '../ui/field';
import { useNamespaceNames } from './namespace';
import { usePolicy, useApprovalPolicy } from './policy';
import { onlyProposes, useMe } from './server';

const longest = 500; // the server's limit for a change note, in characters

interface Consent {
  /** The parameters to send with the write. */
  said: Said;
  /** The reason why the write cannot be confirmed yet, or false. */
  why: string | false;
  fields: ReactNode;
  /** The button label if the write will be submitted as a change request. */
  submit?: string | undefined;
}

export interface ConsentOptions {
  /** Prompts for a change note if the namespace requires one. */
  notes?: boolean;
  /** Also offers an optional note if the namespace requires none. */
  offer?: boolean;
  /** Whether the write can be submitted as a change request. */
  changeRequests?: boolean;
  /** The write's preview says that it requires approval. Use it instead of changeRequests. */
  approval?: boolean;
}

/**
 * Provides the form fields that a namespace's policy requires before a write: its name or ID as confirmation, and a
 * change note.
 */
export function useConsent(ns: string | undefined, { notes = true, offer = false, changeRequests = false, approval = false }: ConsentOptions = {}): Consent {
  const t = useT();
  const nameOf = useNamespaceNames();
  const policy = usePolicy(ns ?? '');
  const [typed, setTyped] = useState('');
  const [note, setNote] = useState('');
  const approvalPolicy = useApprovalPolicy(changeRequests ? ns : undefined);
  const [direct, setDirect] = useState(false);
  const proposer = onlyProposes(useMe(), policy.namespaceId);
  if (ns === undefined) return { said: {}, why: false, fields: null };
  const id = policy.namespaceId;
  const confirmed = typed === id || typed === nameOf(id);
  const wanted = notes && policy.noteRequired;
  const required = approval || (changeRequests && proposer);
  const shown = wanted || (notes && offer) || required || Boolean(approvalPolicy);
  const propose = required || (approvalPolicy && !direct) || undefined;
  return {
    said: { confirm: policy.protected && confirmed ? id : undefined, note: (shown && note.trim()) || undefined, propose },
    submit: propose && t.changeRequests.submit,
    why: (policy.protected && !confirmed && t.policy.typeFirst(nameOf(id))) || (wanted && !note.trim() && t.policy.noteFirst),
    fields: (policy.protected || shown) && (
      <div className="flex flex-col gap-3">
        {(required || approvalPolicy) && <p className="text-sm text-fg-2">{proposer ? t.changeRequests.proposer : t.changeRequests.required}</p>}
        {approvalPolicy?.exempt && !proposer && <Checkbox checked={direct} onChange={setDirect} label={t.changeRequests.direct} />}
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
                {t.policy.type(nameOf(id))}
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
