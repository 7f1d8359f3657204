import { useNamespaceName } from '../../app/namespace';
import { Badge } from '../../ui/status';

/** The display name of the namespace in a permission's resource, if it differs from the ID. */
export function ResourceNamespace({ resource }: { resource: string }) {
  const id = resource.split(':')[0] || 'public';
  const name = useNamespaceName(id);
  return name !== id && <Badge>{name}</Badge>;
}
