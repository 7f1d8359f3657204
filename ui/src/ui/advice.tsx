/** A sentence that the server has worded in the reader's language, so that no catalogue of the console has it. */
export function ServerText({ text }: { text: string | undefined }) {
  return <span data-server-text>{text}</span>;
}

/** An advice of the server, which puts commands between backticks. */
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
