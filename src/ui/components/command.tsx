import { Check, Copy } from 'lucide-preact';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';

/** A shell command with a button that copies it. */
export function Command({ text }: { readonly text: string }): VNode {
  return (
    <div class="command">
      <code>{text}</code>
      <CopyButton text={text} />
    </div>
  );
}

/** Nothing where the browser offers no clipboard. */
export function CopyButton({ text }: { readonly text: string }): VNode | false {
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
    window.isSecureContext && (
      <button type="button" class="plain" onClick={copy} aria-label={isCopied ? 'Copied' : `Copy: ${text}`}>
        {isCopied ? <Check /> : <Copy />}
      </button>
    )
  );
}
