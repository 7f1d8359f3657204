import { useState } from 'react';
import { currentIn } from '../../api/config';
import { ApiError } from '../../api/errors';
import { perform, type Write } from '../../api/preview';
import { md5 } from '../../lib/md5';

/**
 * Sends publishes. If a response is lost, it recognizes the resulting version, which would otherwise look like a
 * conflict. edits are the editor's current values.
 */
export function usePublisher(edits: object) {
  const [lost, setLost] = useState<{ edits: string; betaIps: unknown; content: string; md5: string }>();
  const editedSince = lost !== undefined && lost.edits !== JSON.stringify(edits);
  return {
    /** Whether the user has made further changes since the response was lost. */
    editedSince,
    /** Returns the content of the publish whose response was lost, if that publish created the version. */
    ownContent: (version: { md5: string }) => (version.md5 === lost?.md5 ? lost.content : undefined),
    send: async (write: Write, said: object): Promise<unknown> => {
      const { betaIps, content } = write.params as { betaIps?: string; content: string };
      try {
        return await perform(write, said);
      } catch (error) {
        const now = currentIn(error);
        if (now && now.md5 === lost?.md5 && betaIps === lost.betaIps && !editedSince) return now;
        // A proxy reports a lost response as 502 or 504.
        if (!(error instanceof ApiError) || error.status >= 500) setLost({ edits: JSON.stringify(edits), betaIps, content, md5: md5(content) });
        throw error;
      }
    },
  };
}

export type Publisher = ReturnType<typeof usePublisher>;
