/** Marks text that the server has localized, and that is therefore not in the console's string catalogs. */
export function ServerText({ text }: { text: string | undefined }) {
  return <span data-server-text>{text}</span>;
}

/** Renders advice from the server, with backtick-quoted commands as code. */
export function Advice({ text }: { text: string | undefined }) {
  return (
    <span data-server-text>
      {text?.split('`').map((part, i) =>
        i % 2 ? (
          <code key={i} className="inline-block max-w-full rounded bg-tag px-1 font-mono text-xs">
            {part}
          </code>
        ) : (
          part
        ),
      )}
    </span>
  );
}
