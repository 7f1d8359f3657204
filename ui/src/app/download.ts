import { getFile } from '../api/http';
import { follow, saveFile } from '../lib/save';
import { useAction } from './mutate';
import { useMe } from './server';

/**
 * Downloads a file that contains credentials. Such files require a login even if the console does not, and a plain
 * link could not prompt for it.
 */
export function useDownload() {
  const { loginRequired } = useMe();
  return useAction({
    run: async (url: string) => {
      if (loginRequired) return follow(url);
      const file = await getFile(url);
      saveFile(file.name, file, file.type);
    },
  });
}
