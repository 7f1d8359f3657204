import { recall } from '../lib/persist';

export type Language = 'en' | 'zh';

/** Returns the default language, based on the browser's preferences. */
export function guessLanguage(): Language {
  return navigator.languages.some((tag) => tag.toLowerCase().startsWith('zh')) ? 'zh' : 'en';
}

/** Loads the strings of a language, by default the one selected in this browser. Tests can request pseudo-localized English. */
export async function fetchTexts(language: Language = recall<{ language?: Language }>('settings', {}).language ?? guessLanguage()) {
  if (language === 'zh') return (await import('./zh')).zh;
  const { en } = await import('./en');
  return recall('pseudo', false) ? (await import('./pseudo')).pseudo(en) : en;
}
