import { settings, type Language } from '../lib/settings';
import { createStore, useStore } from '../lib/store';
import type { Dictionary } from './dictionary';
import { fetchTexts } from './fetch';

const current = createStore<Dictionary | undefined>(undefined);

/** Loads the selected language, and reloads whenever the selection changes. */
export async function startLanguage(): Promise<void> {
  let shown: Language | undefined;
  const follow = async () => {
    const { language } = settings.get();
    if (language === shown) return;
    const dictionary: Dictionary = await fetchTexts(language);
    shown = language;
    document.documentElement.lang = language === 'zh' ? 'zh-CN' : 'en';
    current.set(dictionary);
  };
  await follow();
  settings.subscribe(() => void follow());
}

/** Returns the current strings, for use outside components. */
export function texts(): Dictionary {
  return current.get()!;
}

export function useT(): Dictionary {
  return useStore(current)!;
}
