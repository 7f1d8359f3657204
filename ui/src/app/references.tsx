import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { InputHTMLAttributes, SelectHTMLAttributes } from 'react';
import { namingKeys, queryServices } from '../api/naming';
import { teamsQuery, userNamesQuery } from '../api/teams';
import { useT } from '../i18n';
import { Select } from '../ui/field';
import { ComboBox, optionsOf } from '../ui/picker';
import { useNamespaceOptions } from './namespace';
import { owned, useMe, useServer } from './server';

type InputProps = InputHTMLAttributes<HTMLInputElement>;

function useTeams() {
  const me = useMe();
  return useQuery({ ...teamsQuery, enabled: me.admin || owned(me).length > 0 }).data;
}

/** Picks a team or role, or accepts a new name. */
export function TeamInput(props: InputProps) {
  return <ComboBox {...props} options={optionsOf(useTeams()?.map((team) => team.name))} />;
}

/** Returns all usernames, or undefined if the user may not list them. */
export function useUserNames() {
  const teams = useTeams();
  return useQuery({ ...userNamesQuery, enabled: useMe().admin && Boolean(teams?.length) }).data; // denied until an administrator exists
}

/** Picks a user, or accepts the name of a user who is not listed, such as an external user. */
export function UserInput(props: InputProps) {
  const teams = useTeams();
  const names = useUserNames();
  return <ComboBox {...props} options={optionsOf(names ?? teams?.flatMap((team) => team.members))} />;
}

/** Picks a service, or accepts a pattern or an unregistered name. An empty ns means all namespaces. Services outside homeGroup are listed as group@@name. */
export function ServiceInput({ ns, group, homeGroup, ...rest }: InputProps & { ns: string; group?: string | undefined; homeGroup?: string }) {
  const typed = String(rest.value ?? '').replace(/^.*@@/, '');
  const asked = { namespaceId: ns, groupName: group || undefined, q: typed || undefined, pageNo: 1, pageSize: 50 };
  const { data } = useQuery({
    queryKey: namingKeys.services(asked),
    queryFn: ({ signal }) => queryServices(asked, signal),
    enabled: useServer().modules.naming,
    placeholderData: keepPreviousData,
  });
  const names = data?.pageItems.map((row) => (homeGroup && row.groupName !== homeGroup ? `${row.groupName}@@${row.serviceName}` : row.serviceName));
  return <ComboBox {...rest} options={optionsOf(names)} />;
}

/** Picks one namespace by its display name. */
export function NamespaceSelect({ children, ...rest }: SelectHTMLAttributes<HTMLSelectElement> & { value: string }) {
  const t = useT();
  const options = useNamespaceOptions();
  const { value } = rest;
  return (
    <Select {...rest}>
      {children}
      {value && !options?.some((one) => one.value === value) && <option value={value}>{options ? t.picker.missing(value) : value}</option>}
      {options?.map((one) => (
        <option key={one.value} value={one.value}>
          {one.label}
        </option>
      ))}
    </Select>
  );
}
