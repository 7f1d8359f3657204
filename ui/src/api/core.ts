import { del, get, post, put } from './http';

export const namespacesKey = ['namespaces'] as const;

const root = 'v3/console/core/namespace';

export const listNamespaces = () => get(`${root}/list`);

export const createNamespace = (id: string, name: string, desc: string, inherit = false) =>
  post(root, { customNamespaceId: id, namespaceName: name, namespaceDesc: desc, ...(inherit && { inherit }) });

export const updateNamespace = (id: string, name: string, desc: string) => put(root, { namespaceId: id, namespaceName: name, namespaceDesc: desc });

export const deleteNamespace = (id: string) => del(root, { namespaceId: id });
