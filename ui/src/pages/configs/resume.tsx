import { FileClock } from 'lucide-react';
import { useT } from '../../i18n';
import { relative } from '../../lib/time';
import { Button } from '../../ui/button';
import { Strip } from '../../ui/states';
import type { Draft } from './draft';
import type { Base } from './edittypes';

interface Props {
  draft: Draft;
  base: Base;
  /** The data ID of a new config. */
  name: string;
  onTake: () => void;
  onDrop: () => void;
}

/** Offers to restore the unpublished edits from an earlier visit. */
export function ResumeStrip({ draft, base, name, onTake, onDrop }: Props) {
  const t = useT();
  return (
    <Strip
      tone="info"
      icon={FileClock}
      action={
        <span className="flex gap-2">
          <Button onClick={onDrop}>{t.edit.dropDraft}</Button>
          <Button look="primary" onClick={onTake}>
            {t.edit.takeDraft}
          </Button>
        </span>
      }
    >
      {name && <span className="mr-2 font-medium">{name}</span>}
      {t.edit.draftFrom(relative(draft.at))} {draft.base !== base.md5 && t.edit.draftOld}
    </Strip>
  );
}
