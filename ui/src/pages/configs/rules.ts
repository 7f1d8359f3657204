// The server's rules for the names and the metadata of a config. Each returns a message, or false if the value is valid.
import { checksNames } from '../../app/server';
import { atMost } from '../../form/rules';
import { itemsOf } from '../../form/values';
import { texts } from '../../i18n';

const [maxTags, maxTagLength] = [5, 64];

const badUnicodeName = (name: string) => !/^[\p{L}\p{Nd}_.:-]*$/u.test(name) && texts().edit.unicodeNameRule;

const badCharacters = (name: string) => (checksNames() ? !/^[\w.:-]*$/.test(name) && texts().edit.nameRule : badUnicodeName(name));

export const nameHint = () => (checksNames() ? texts().edit.nameRule : texts().edit.unicodeNameRule);

export const dataIdRule = (dataId: string) => (dataId ? badCharacters(dataId) || atMost(dataId, 255) : texts().edit.dataIdMissing);

export const groupRule = (group: string) => (group ? badCharacters(group) || atMost(group, 128) : texts().edit.groupMissing);

/** The rule for an application name or a description. */
export const textRule = (text: string) => atMost(text, 128);

export function tagsRule(text: string): string | false {
  const tags = itemsOf(text);
  return (tags.length > maxTags || tags.some((tag) => tag.length > maxTagLength)) && texts().edit.tagsRule(maxTags, maxTagLength);
}

/** The rule for the tag that selects the clients of a rollout. */
export const rolloutTagRule = (tag: string) => (tag ? badUnicodeName(tag) || atMost(tag, 16) : texts().gray.ruleMissing);
