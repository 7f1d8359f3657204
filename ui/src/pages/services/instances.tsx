import { isEverywhere } from '../../app/everywhere';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Card, PageHead } from '../../ui/page';
import { InstanceTable } from './instancetable';

/** Lists the instances of all services in the namespace. */
export function InstancesPage() {
  const t = useT();
  const { ns } = usePath();
  return (
    <>
      <PageHead title={t.nav.instances} {...(isEverywhere(useAddress()[0]) ? {} : { text: t.instances.text })} />
      <Card flush>
        <InstanceTable key={ns} ns={ns} />
      </Card>
    </>
  );
}
