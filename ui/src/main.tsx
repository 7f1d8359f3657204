import { createRoot } from 'react-dom/client';
import './app.css';
import { followUser } from './app/prefs';
import { Root } from './app/root';
import { followTabs } from './app/tabs';
import { startLanguage } from './i18n';
import { ignoreCompositionKeys } from './lib/composition';
import { applyTheme } from './lib/settings';

// After a server upgrade, an old page may request code that no longer exists. Reload only once, because a second
// failure has another cause. Offline, a reload would replace the page and its forms with the browser's error page.
// Browsers remember a failed import, so it fails again when the user is back online and typing.
const again = 'nc.reloaded';
let failedOffline = false;
addEventListener('vite:preloadError', (event) => {
  const last = Number(sessionStorage.getItem(again));
  failedOffline ||= !navigator.onLine;
  if (failedOffline || Date.now() - last < 30_000) return;
  event.preventDefault();
  sessionStorage.setItem(again, String(Date.now()));
  location.reload();
});

applyTheme();
ignoreCompositionKeys();
followUser();
followTabs();
await startLanguage();
createRoot(document.getElementById('root')!).render(<Root />);
