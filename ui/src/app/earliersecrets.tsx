import { useId } from 'react';
import type { ServiceEarlierSecrets } from '../api/generated';
import type { SecretsChoice } from '../api/preview';
import { useT } from '../i18n';

const maxListed = 20;

/** The preselected choice. A current password is unlikely to fit an earlier address or user, so that case has none. */
export const defaultChoice = (all: ServiceEarlierSecrets[]): SecretsChoice | undefined =>
  all.length && !all.some((one) => one.accountChanges || one.cannotKeep) ? 'keep' : undefined;

/** Asks what a restore, an undo or an import does with the secrets that would get an earlier value. */
export function SecretsQuestion({
  all,
  choice,
  onChange,
}: {
  all: ServiceEarlierSecrets[];
  choice?: SecretsChoice;
  onChange: (choice: SecretsChoice) => void;
}) {
  const words = useT().preview.earlierSecrets;
  const name = useId();
  const cannotKeep = all.some((one) => one.cannotKeep);
  return (
    <fieldset className="flex min-w-0 shrink-0 flex-col gap-2 rounded-lg border border-line-strong p-3 text-sm">
      <legend className="px-1 font-semibold">{words.title}</legend>
      <ul className="max-h-40 list-disc space-y-0.5 overflow-y-auto pl-5 wrap-anywhere">
        {all.slice(0, maxListed).map((one) => (
          <li key={[one.namespaceId, one.groupName, one.name, one.part].join('/')}>
            <span className="font-medium">{`${one.groupName}/${one.name} ${one.part ?? ''}`}</span>{' '}
            <span className="font-mono text-xs">{one.keys.join(', ')}</span>
            {(one.cannotKeep || one.accountChanges) && <span className="block text-fg-2">{one.cannotKeep ? words.cannotKeep : words.accountChanges}</span>}
          </li>
        ))}
        {all.length > maxListed && <li>{words.more(all.length - maxListed)}</li>}
      </ul>
      {(['keep', 'restore'] as const).map((value) => (
        <label key={value} className="flex items-center gap-2 has-disabled:opacity-50">
          <input
            type="radio"
            name={name}
            checked={choice === value}
            disabled={value === 'keep' && cannotKeep}
            onChange={() => onChange(value)}
            className="size-4 shrink-0 accent-accent"
          />
          {words[value]}
        </label>
      ))}
    </fieldset>
  );
}
