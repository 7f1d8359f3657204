import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { CircleCheck, LoaderCircle } from 'lucide-react';
import { getSamples } from '../../api/session';
import { useServer } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { CopyButton } from '../../ui/copybutton';
import { cx } from '../../ui/cx';
import { buttonLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { Snippet } from '../../ui/snippet';
import { Loaded, RowSkeleton } from '../../ui/states';
import { SampleCredentials } from '../access/applicationlink';

/** Shows how to connect the first application, and confirms when a client has connected. */
export function Onboarding({ ns, connected, onClose }: { ns: string; connected: boolean; onClose: () => void }) {
  const t = useT();
  const texts = t.overview.onboarding;
  const { modules } = useServer();
  const subject = { namespaceId: ns, groupName: 'DEFAULT_GROUP', ...(modules.naming ? { serviceName: 'orders' } : { dataId: 'application.yaml' }) };
  const query = useQuery({ queryKey: ['samples', subject], queryFn: () => getSamples(subject), staleTime: 60_000 });
  const Icon = connected ? CircleCheck : LoaderCircle;
  const status = (
    <span
      role="status"
      className={cx('flex items-center gap-2 rounded-full px-3 py-1 text-sm font-medium', connected ? 'bg-ok-soft text-ok' : 'bg-info-soft text-info')}
    >
      <Icon size={15} aria-hidden className={cx('shrink-0', !connected && 'motion-safe:animate-spin')} />
      {connected ? texts.connected : texts.waiting}
    </span>
  );
  return (
    <Card title={<span className="text-lg">{texts.title}</span>} actions={status}>
      <Loaded query={query} shape={<RowSkeleton rows={5} />}>
        {(samples) => {
          const codeOf = (language: string) => samples.find((one) => one.language === language)?.code ?? '';
          // The server knows which port SDKs use. It can differ from the console's port.
          const address = /server-addr: "(.+)"/.exec(codeOf('yaml'))?.[1];
          return (
            <>
              {address && (
                <p className="mb-2 flex flex-wrap items-center gap-x-2 text-sm text-fg-2">
                  {texts.address}
                  <code className="rounded bg-tag px-1.5 py-0.5 font-mono wrap-anywhere text-fg">{address}</code>
                  <CopyButton text={address} label={texts.copyAddress} />
                  <span className="text-xs text-fg-3">{t.samples.grpcPort}</span>
                </p>
              )}
              <SampleCredentials className="mb-2 text-sm text-fg-2" />
              <div className="grid gap-3 lg:grid-cols-2">
                <Snippet title={texts.spring} code={codeOf('yaml')} note={modules.naming && texts.springNote} copyLabel={texts.copySpring} />
                <Snippet title={texts.curl} code={codeOf('bash')} note={texts.curlNote} copyLabel={texts.copyCurl} />
              </div>
            </>
          );
        }}
      </Loaded>
      <div className="mt-3 flex flex-wrap gap-2">
        {connected && (
          <Button look="primary" onClick={onClose}>
            {texts.close}
          </Button>
        )}
        <Link to="/ns/$ns/samples" params={{ ns }} search={modules.naming ? { kind: 'service' } : {}} className={buttonLink()}>
          {texts.otherLanguages}
        </Link>
        {modules.config && (
          <Link to="/ns/$ns/configs/new" params={{ ns }} className={buttonLink()}>
            {texts.createConfig}
          </Link>
        )}
      </div>
    </Card>
  );
}
