import { useNamespaceNames } from '../../app/namespace';
import { useT } from '../../i18n';
import type { Words } from './sentence';

/** Returns the texts and namespace names that describe changes. */
export const useWords = (): Words => ({ ...useT().changes, nameOf: useNamespaceNames() });
