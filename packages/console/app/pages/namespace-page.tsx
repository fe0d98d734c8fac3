import type { ReactNode } from 'react';
import { useNamespaces } from '../api/queries.ts';
import { NameSelect } from '../ui/name-select.tsx';
import { Failure } from '../ui/parts.tsx';
import { linkTo } from '../ui/route.ts';

interface NamespacePageProps {
  page: string;
  title: string;
  namespace: string | undefined;
  children(namespace: string): ReactNode;
}

/** A page about one of the namespaces that the user administers. */
export function NamespacePage({ page, title, namespace, children }: NamespacePageProps) {
  const { data: namespaces, error } = useNamespaces();
  const shown = namespace ?? (namespaces?.includes('public/default') ? 'public/default' : namespaces?.[0]);
  const isMissing = shown !== undefined && namespaces?.includes(shown) === false;
  return (
    <>
      <div className="title">
        <h1>{title}</h1>
        {/* biome-ignore lint/a11y/noLabelWithoutControl: the control is in `NameSelect`. */}
        <label className="inline">
          of the namespace <NameSelect names={namespaces} chosen={shown} choose={(name) => location.replace(linkTo([page, name]))} />
        </label>
      </div>
      <Failure error={error} />
      {isMissing && <p className="empty">The namespace {shown} does not exist, or you do not administer it.</p>}
      {shown !== undefined ? !isMissing && children(shown) : namespaces !== undefined && <p className="empty">No namespaces.</p>}
    </>
  );
}
