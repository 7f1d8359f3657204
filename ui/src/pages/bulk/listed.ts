import type { Item } from '../../api/bulk';
import type { ServicePreview } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';
import { remarkOf } from './words';

// A preview already shows these facts, as an effect's client count and action.
const redundant = ['listened', 'exists'];

/** Lists each config of a plan once. Returns the previews with the plan's notes added, and the items that they omit. */
export function listOnce(t: Dictionary, items: Item[], previews: ServicePreview[] | undefined) {
  const omitted = new Map(items.map((item) => [`${item.target.groupName}\n${item.target.dataId}`, item]));
  const data = previews?.map((preview) => ({
    ...preview,
    effects: preview.effects.map((effect) => {
      const id = `${effect.groupName}\n${effect.name}`;
      const item = omitted.get(id);
      if (!item?.allowed) return effect;
      omitted.delete(id);
      const message = remarkOf(t, { ...item, warnings: item.warnings.filter(({ key }) => !redundant.includes(key)) });
      return message ? { ...effect, warnings: [...(effect.warnings ?? []), { key: 'plan', message }] } : effect;
    }),
  }));
  return { data, omitted: [...omitted.values()] };
}
