// The fields of a cluster's health check, which the cluster form and the new instance form share.
import type { RegistryClusterDetailV3 } from '../../api/generated';
import type { ClusterForm } from '../../api/naming';
import { CheckField, SelectField, TextField } from '../../form/fields';
import type { Form } from '../../form/form';
import { integerFrom } from '../../form/rules';
import { useT } from '../../i18n';

const types = ['TCP', 'PING', 'HTTP', 'MYSQL', 'REDIS', 'GRPC', 'NONE'];

export function checkValuesOf(cluster?: RegistryClusterDetailV3) {
  const { type = 'TCP', path = '', headers = '', user = '', pwd = '', cmd = '' } = cluster?.healthChecker ?? {};
  return { type, path, headers, user, pwd, cmd, checkPort: String(cluster?.healthyCheckPort || 80), ownPort: cluster?.useInstancePortForCheck ?? true };
}

type CheckValues = ReturnType<typeof checkValuesOf>;

const hasPort = ({ type, ownPort }: CheckValues) => type !== 'PING' && !ownPort;

export const checkRules = (values: CheckValues) => ({ checkPort: hasPort(values) && integerFrom(values.checkPort, 1, 65_535) });

/** Returns the health check to save. It keeps the stored settings for which the form has no field. */
export function checkOf(values: CheckValues, stored: RegistryClusterDetailV3 | undefined): Pick<ClusterForm, 'port' | 'ownPort' | 'checker'> {
  const { type, path, headers, user, pwd, cmd, checkPort, ownPort } = values;
  const port = hasPort(values) ? Number(checkPort) : stored?.healthyCheckPort || 80;
  return { port, ownPort, checker: { ...stored?.healthChecker, type, path, headers, user, pwd, cmd } };
}

export function CheckFields({ form }: { form: Form<CheckValues> }) {
  const t = useT();
  const { type, ownPort } = form.values;
  const options = [...new Set([...types, type])].map((one) => [one, one === 'NONE' ? t.common.none : one] as const);
  return (
    <div className="grid gap-4 sm:grid-cols-2">
      <SelectField form={form} name="type" label={t.checks.type} options={options} />
      {type !== 'PING' && (
        <>
          <TextField form={form} name="checkPort" label={t.checks.port} inputMode="numeric" disabled={ownPort} />
          <CheckField form={form} name="ownPort" label={t.checks.own} className="sm:col-span-2" />
        </>
      )}
      {type === 'HTTP' && (
        <>
          <TextField form={form} name="path" label={t.checks.path} placeholder="/health" />
          <TextField form={form} name="headers" label={t.checks.headers} hint={t.checks.headersText} />
        </>
      )}
      {(type === 'MYSQL' || type === 'REDIS') && (
        <>
          <TextField form={form} name="user" label={t.login.user} />
          <TextField form={form} name="pwd" label={t.login.password} type="password" autoComplete="new-password" />
        </>
      )}
      {type === 'MYSQL' && (
        <TextField
          form={form}
          name="cmd"
          label={t.checks.command}
          placeholder="SHOW GLOBAL VARIABLES WHERE variable_name = 'read_only'"
          className="sm:col-span-2"
        />
      )}
      {type === 'GRPC' && <TextField form={form} name="cmd" label={t.checks.grpcService} className="sm:col-span-2" />}
    </div>
  );
}
