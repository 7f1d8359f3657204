import type { ServicePreview } from './generated';
import { data, type Endpoint, type Params } from './http';

/** A request that changes something. The same value is previewed and then performed. */
export type Write = Endpoint<'POST' | 'PUT' | 'DELETE'> & {
  params: Params;
  /** The user already sees the secrets of this content, so the preview does not mask them. */
  unmasked?: boolean;
  /** The write is a POST request that runs a long job, whose progress the open dialog shows. */
  long?: boolean;
};

export type SecretsChoice = 'keep' | 'restore';

const submit = <T>({ method, params, long = false }: Write, path: string, extra: object) =>
  data<T>({ method, path, [method === 'DELETE' ? 'query' : 'form']: { ...params, ...extra }, long });

/** Performs a write. With extra.propose, the result is a change request. */
export const perform = <T>(write: Write, extra: object) => submit<T>(write, write.path, extra);

export const dryRun = (write: Write) => submit<ServicePreview>(write, `${write.path}/dry-run`, { masked: write.unmasked ? undefined : true });
