import { CopyButton } from './copybutton';

/** A titled code sample with a copy button. */
export function Snippet({ title, code, copyLabel, note }: { title: string; code: string; copyLabel: string; note?: string | false }) {
  return (
    <div className="flex min-w-0 flex-col rounded-lg border border-line bg-sunken">
      <div className="flex items-center justify-between gap-2 border-b border-line py-0.5 pr-1 pl-3">
        <h3 className="text-sm font-medium">{title}</h3>
        <CopyButton text={code} label={copyLabel} />
      </div>
      <pre className="p-3 font-mono text-xs leading-5 wrap-anywhere whitespace-pre-wrap">{code.trimEnd()}</pre>
      {note && <p className="mt-auto px-3 pb-3 text-xs text-fg-2">{note}</p>}
    </div>
  );
}
