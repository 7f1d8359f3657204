import { useState } from 'react';
import { maskToken } from '../api/config';
import type { ServiceEffect, ServicePreview } from '../api/generated';
import { useT } from '../i18n';
import type { Dictionary } from '../i18n/dictionary';
import { check, lintLimit } from '../lib/lint/check';
import { Checkbox } from '../ui/choice';

const key = 'invalid_syntax';

const isInvalid = (effect: ServiceEffect) => Boolean(effect.warnings?.some((warning) => warning.key === key));

export const hasInvalidSyntax = (preview: ServicePreview) => preview.effects.some(isInvalid);

/** Adds the errors that only the editor finds, such as two XML roots, to the server's syntax warnings. For YAML, the server decides. */
export async function withEditorCheck(t: Dictionary, preview: ServicePreview): Promise<ServicePreview> {
  for (const effect of preview.effects) {
    const { kind, name, before, after, type = '' } = effect;
    if (kind !== 'config' || !after || after === before || isInvalid(effect)) continue;
    if (type === 'yaml' || name.startsWith('cipher-') || after.length > lintLimit || after.includes(maskToken)) continue;
    const error = (await check(type, after)).find((problem) => problem.severity === 'error');
    if (!error) continue;
    const problem = t.lint[error.code](error.params ?? {});
    effect.warnings = [...(effect.warnings ?? []), { key, message: problem, params: { line: String(error.line), problem } }];
  }
  return preview;
}

/** Blocks a write of invalid content until the user accepts the errors. */
export function useSyntaxGate(invalid: boolean) {
  const t = useT();
  const [accepted, setAccepted] = useState(false);
  return {
    why: invalid && !accepted && t.edit.fixFirst,
    field: invalid && <Checkbox checked={accepted} onChange={setAccepted} label={t.edit.anyway} />,
  };
}
