import { createStore } from './store';

/** Whether the browser has a network connection. */
export const online = createStore(navigator.onLine);

addEventListener('online', () => online.set(true));
addEventListener('offline', () => online.set(false));
