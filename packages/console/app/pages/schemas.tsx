import type { ReactNode } from 'react';
import { useLiveResult } from '../api/live.ts';
import { schemasOf } from '../api/schemas.ts';
import { Code } from '../ui/code.tsx';
import { time } from '../ui/format.ts';
import { Failure } from '../ui/parts.tsx';

export function SchemasTab({ topic }: { topic: string }): ReactNode {
  const { data, error } = useLiveResult(`schemas of ${topic}`, () => schemasOf(topic));
  return (
    <>
      <Failure error={error} />
      {data?.length === 0 && <p className="empty">This topic has no schema.</p>}
      {data?.toReversed().map(({ version, type, timestamp, data: definition }) => (
        <section key={version} className="panel detail schema">
          <header>
            <h2>{`Version ${version}: ${type}`}</h2>
            <span className="muted">{time(new Date(timestamp).toISOString())}</span>
          </header>
          {definition !== '' && <Code label={`Definition of version ${version}`} text={definition} />}
        </section>
      ))}
    </>
  );
}
