import { useQuery } from '@tanstack/react-query';
import { dnsKeys, getDnsState } from '../../api/dns';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { CopyButton } from '../../ui/copybutton';
import { Strip } from '../../ui/states';

export const switchOn = 'pharos.dns.port=5353';

export const useDnsState = () => useQuery({ queryKey: dnsKeys.state, queryFn: getDnsState }).data;

/**
 * Returns the polling interval in milliseconds, or false if live updates are paused. No event reports changes to zones
 * or health checks.
 */
export const usePolling = () => useStore(settings).live && 5000;

export function Copyable({ text }: { text: string }) {
  const t = useT();
  return (
    <span className="inline-flex max-w-full items-center gap-1">
      <code className="min-w-0 font-mono text-xs wrap-anywhere">{text}</code>
      <CopyButton text={text} label={t.dns.copy(text)} className="-my-1" />
    </span>
  );
}

/** While DNS is disabled, shows the setting that enables it. */
export function OffStrip() {
  const t = useT();
  if (useDnsState()?.enabled !== false) return null;
  return (
    <div className="mb-4">
      <Strip tone="info" action={<Copyable text={switchOn} />}>
        {t.dns.offText}
      </Strip>
    </div>
  );
}
