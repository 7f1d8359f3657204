import { getFile } from '../api/http';
import { follow, saveFile } from '../lib/save';
import { useAct } from './mutate';
import { useMe } from './server';

/** Downloads a file with credentials in it. These need a login even where the console needs none, and a link could not ask for it. */
export function useDownload() {
  const { loginRequired } = useMe();
  return useAct({
    run: async (url: string) => {
      if (loginRequired) return follow(url);
      const file = await getFile(url);
      saveFile(file.name, file, file.type);
    },
  });
}
