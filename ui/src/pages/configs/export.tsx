import { useState } from 'react';
import { useT } from '../../i18n';
import { follow } from '../../lib/save';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';

/** Downloads an export. If it will have masks, the returned dialog first explains how to use it. */
export function useExport(masked: boolean | undefined) {
  const t = useT();
  const [address, setAddress] = useState<string>();
  const close = () => setAddress(undefined);
  const dialog = address && (
    <Dialog
      open
      onClose={close}
      title={t.secrets.exportTitle}
      footer={
        <>
          <Button onClick={close}>{t.common.cancel}</Button>
          <Button
            look="primary"
            onClick={() => {
              follow(address);
              close();
            }}
          >
            {t.secrets.exportMasked}
          </Button>
        </>
      }
    >
      <p className="text-sm">{t.secrets.exportText}</p>
      <p className="text-sm">{t.secrets.exportUse}</p>
    </Dialog>
  );
  return { start: (url: string) => (masked ? setAddress(url) : follow(url)), dialog };
}
