import { Check, Copy } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';

/** A shell command with a button that copies it. */
export function Command({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = (): void => {
    navigator.clipboard?.writeText(text).then(
      () => setCopied(true),
      () => undefined,
    );
  };
  useEffect(() => {
    const timer = setTimeout(() => setCopied(false), 1_500);
    return () => clearTimeout(timer);
  }, [isCopied]);
  return (
    <div class="command">
      <code>{text}</code>
      {window.isSecureContext && (
        <button type="button" class="plain" onClick={copy} aria-label={isCopied ? 'Copied' : `Copy: ${text}`}>
          {isCopied ? <Check /> : <Copy />}
        </button>
      )}
    </div>
  );
}
