import { useT } from '../../i18n';
import { Strip } from '../../ui/states';

/** The server's warning about a permission that can never match. */
export function NeverMatches({ warning }: { warning: string }) {
  return (
    <div className="my-1.5">
      <Strip>
        <b className="font-medium">{useT().tokens.noEffect}</b> {warning}
      </Strip>
    </div>
  );
}
