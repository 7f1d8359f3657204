import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import { mayGlobal, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { linkLook } from '../../ui/link';

/** A link to the details of an application or, without a name, to the list of applications. */
export function ApplicationLink({ name, children }: { name?: string; children: ReactNode }) {
  return (
    <Link to="/access/$name" params={{ name: 'applications' }} search={name ? { app: name } : {}} className={`${linkLook} underline`}>
      {children}
    </Link>
  );
}

/** Says where an application gets its credentials. */
export function ApplicationAdvice() {
  const words = useT().applications;
  if (!mayGlobal(useMe(), 'users', 'w')) return words.askForAccount;
  return <ApplicationLink>{words.createAccount}</ApplicationLink>;
}

/** Tells the reader of a code sample whose credentials belong in it. */
export function SampleCredentials({ className }: { className: string }) {
  const words = useT().applications;
  if (!useServer().auth.enforced) return null;
  return (
    <p className={className}>
      {words.inSamples} <ApplicationAdvice />
    </p>
  );
}
