import { useState } from 'react';
import { accessKeys, deleteUser, type TokenChoice } from '../../api/access';
import { ApiError } from '../../api/errors';
import type { AccountsUserView } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { Checkbox } from '../../ui/choice';
import { Confirm } from '../../ui/confirm';
import { CutOffs } from './cutoff';
import { useLoginReport } from './login';
import { useTokenNames } from './validtokens';

interface Props {
  name: string;
  groups?: AccountsUserView['groups'];
  isApplication: boolean;
  onClose: () => void;
}

/** Deletes a user or an application. It asks what to do with the tokens that would lose access. */
export function DeleteUser({ name, groups, isApplication, onClose }: Props) {
  const t = useT();
  const [inUse, setInUse] = useState<ApiError>();
  const [isAdmin, setIsAdmin] = useState(false);
  const [choice, setChoice] = useState<TokenChoice>();
  const tokenNames = useTokenNames(name);
  const otherNames = useLoginReport(name, groups).data?.otherNames ?? [];
  const needsChoice = Boolean(inUse || (isAdmin && tokenNames));
  const remove = useAction({
    // The server deletes an administrator only with a choice. A transfer is safe if no token is known.
    run: () => deleteUser(name, choice ?? (isAdmin ? 'transfer' : undefined)),
    done: (tokens) => {
      const names = (all: typeof tokens) => all.map((token) => token.name).join(', ');
      const narrowed = tokens.filter((token) => token.narrowed);
      return [
        t.access.userDeleted(name),
        tokens.length && t.access.tokensTransferred(names(tokens)),
        narrowed.length && t.access.tokensNarrowed(names(narrowed)),
      ]
        .filter(Boolean)
        .join(' ');
    },
    stale: [accessKeys.all],
    then: onClose,
    fail: (error) => {
      if (error instanceof ApiError && error.key === 'tokens_in_use') setInUse(error);
      else if (error instanceof ApiError && error.reason === 'admin_delete' && !isAdmin) setIsAdmin(true);
      else return false;
      return true;
    },
  });
  const option = (value: TokenChoice, label: string) => (
    <div>
      <Checkbox label={label} checked={choice === value} onChange={(checked) => setChoice(checked ? value : undefined)} />
    </div>
  );
  return (
    <Confirm
      open
      onClose={onClose}
      title={isApplication ? t.applications.deleteTitle(name) : t.access.deleteUser(name)}
      submit={t.common.delete}
      busy={remove.isPending}
      why={needsChoice && !choice && t.access.chooseForTokens}
      onConfirm={() => remove.mutate()}
    >
      <p>{isApplication ? t.applications.deleteText : t.access.deleteUserText}</p>
      {otherNames.length > 0 && <p>{t.access.login.alsoDeletes(otherNames.join(', '))}</p>}
      {isAdmin && (
        <p role="alert" className="font-medium text-bad">
          {t.access.deletesAdmin(name)}
        </p>
      )}
      {needsChoice && (
        <>
          {inUse ? <CutOffs refusal={inUse} /> : <p role="alert">{t.access.adminTokens(tokenNames)}</p>}
          {option('transfer', t.access.transferTokens)}
          {option('revoke', t.access.revokeTokens)}
        </>
      )}
    </Confirm>
  );
}
