import { Info, OctagonAlert, TriangleAlert } from 'lucide-react';
import type { AlarmView } from '../../api/generated';
import { useT } from '../../i18n';
import { Badge } from '../../ui/status';

export const severityStyles = {
  error: { Icon: OctagonAlert, level: 'bad', text: 'text-bad', edge: 'border-l-bad' },
  warning: { Icon: TriangleAlert, level: 'warn', text: 'text-warn', edge: 'border-l-warn-fill' },
  note: { Icon: Info, level: 'info', text: 'text-info', edge: 'border-l-info' },
} as const;

/** An alarm's severity, in the words of the API and the command line. */
export function SeverityBadge({ severity, muted }: { severity: AlarmView['severity']; muted?: boolean }) {
  const { Icon, level } = severityStyles[severity];
  return (
    <Badge level={muted ? 'unknown' : level}>
      <Icon size={12} aria-hidden className="mr-1" />
      {useT().alarms.severities[severity]}
    </Badge>
  );
}
