import type { AuthPermission } from '../../api/generated';
import { NamespaceSelect } from '../../app/references';
import { FormField, SelectField } from '../../form/fields';
import type { Form } from '../../form/form';
import { texts, useT } from '../../i18n';
import { Area } from '../../ui/field';
import { ResourceNamespace } from './resource';

/** The form values from which the permissions of a token or an application are built. */
export interface Scope {
  ns: string;
  configs: string;
  services: string;
  mcp: string;
  further: string;
}

export const emptyScope = (ns: string): Scope => ({ ns, configs: '', services: '', mcp: '', further: '' });

// The permission for each service access option, without the namespace and group.
const onServices: Record<string, string> = { lookUp: 'discovery/*=r', register: 'discovery/*=rw', manage: 'naming/*=rw' };

/** Returns the permissions as lines of the form RESOURCE=ACTION. */
export function linesOf({ ns, configs, services, mcp, further }: Scope): string[] {
  const chosen = [configs && `config/*=${configs}`, onServices[services], mcp && `ai/*=${mcp}`].filter(Boolean).map((right) => `${ns}:*:${right}`);
  return [...chosen, ...further.split('\n').map((line) => line.trim())].filter(Boolean);
}

export const lineOf = ({ resource, action }: AuthPermission) => `${resource}=${action}`;

export function permissionOf(line: string): AuthPermission {
  const at = line.lastIndexOf('=');
  return { resource: line.slice(0, at), action: line.slice(at + 1) };
}

/** The rule of the field further. */
export function linesRule(scope: Scope): string | undefined {
  const invalid = linesOf(scope).find((line) => !/.=(r|w|rw)$/.test(line));
  return invalid && texts().tokens.badLine(invalid);
}

export function ScopeFields({ form, servicesHint }: { form: Form<Scope>; servicesHint?: string | false }) {
  const t = useT();
  const words = t.tokens;
  return (
    <>
      <div className="grid items-start gap-3 sm:grid-cols-2">
        <FormField form={form} name="ns" label={t.common.namespace}>
          {(props) => <NamespaceSelect {...props} {...form.bind('ns')} />}
        </FormField>
        <SelectField form={form} name="configs" label={t.nav.configs} options={Object.entries(words.configs)} />
        <SelectField form={form} name="services" label={t.nav.services} hint={servicesHint} options={Object.entries(words.services)} />
        <SelectField form={form} name="mcp" label={t.mcp.servers} options={Object.entries(words.configs)} />
      </div>
      <FormField form={form} name="further" label={words.further} hint={words.furtherHint}>
        {(props) => <Area {...props} {...form.bind('further')} rows={2} className="font-mono" />}
      </FormField>
    </>
  );
}

export function PermissionText({ permission: { resource, action } }: { permission: AuthPermission }) {
  const t = useT();
  return (
    <span className="wrap-anywhere">
      <code className="font-mono text-xs">{resource}</code> · {t.access.actions[action as 'r'] ?? action} <ResourceNamespace resource={resource} />
    </span>
  );
}
