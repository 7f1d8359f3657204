// The entry point. It is small and requests everything that the first view needs in parallel.
import { pageOf } from './app/pages';
import { askEarly } from './early';
import { fetchTexts } from './i18n/fetch';

askEarly('v3/console/ext/capabilities');
askEarly('v3/console/ext/me');
void import('./main');
void fetchTexts();
void pageOf(location.hash)
  ?.load()
  .catch(() => undefined); // the router reports the error
