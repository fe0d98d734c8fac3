import { useState } from 'react';
import type { LedgerInfo } from '../../src/answers.ts';
import { ledgerRecord } from '../../src/positions.ts';
import { useCluster, useLedgers } from '../api/queries.ts';
import { bytes, count, plural } from '../ui/format.ts';
import { Badge, Failure, Panel, Scroll } from '../ui/parts.tsx';

const shownAtOnce = 100;

/** The chain of ledgers that a topic is, and which bookies have the entries of each. */
export function StorageTab({ topic }: { topic: string }) {
  const { data, error } = useLedgers(topic);
  const { data: cluster } = useCluster();
  const [shownMax, setShownMax] = useState(shownAtOnce);
  if (data === undefined) return <Failure error={error} />;
  const up = new Set(cluster?.bookies.filter(({ state }) => state !== 'down').map(({ bookieId }) => bookieId));
  const ledgers = data.ledgers.toReversed();
  const shown = ledgers.slice(0, shownMax).map((ledger) => ({ ...ledger, ...ledgerRecord(ledger.metadata) }));
  const bookies = [...new Set(shown.flatMap(({ segments }) => segments.flatMap(({ bookies: names }) => names)))].sort();
  return (
    <Panel title={`${plural(ledgers.length, 'ledger')}, newest first`}>
      <Scroll label="Ledgers">
        <table className="ledgers">
          <thead>
            <tr>
              <th scope="col">Ledger</th>
              <th scope="col">State</th>
              <th scope="col" className="number">
                Entries
              </th>
              <th scope="col" className="number">
                Size
              </th>
              {bookies.map((bookie) => (
                <th key={bookie} scope="col" className="bookie">
                  {bookie} {cluster !== undefined && !up.has(bookie) && <Badge tone="bad">down</Badge>}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((ledger) => (
              <tr key={ledger.ledgerId}>
                <th scope="row">{ledger.ledgerId}</th>
                <td>
                  <State {...ledger} />
                </td>
                <td className="number">{count(ledger.state === 'OPEN' ? entriesOfOpen(data.lastConfirmedEntry, ledger) : ledger.entries)}</td>
                <td className="number">{bytes(ledger.size)}</td>
                {bookies.map((bookie) => (
                  <td key={bookie} className="bookie">
                    <Held ledger={ledger} bookie={bookie} isUp={cluster === undefined || up.has(bookie)} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {ledgers.length > shownMax && (
        <button type="button" className="button" onClick={() => setShownMax(shownMax + shownAtOnce)}>
          Show older ledgers
        </button>
      )}
    </Panel>
  );
}

type Ledger = LedgerInfo & ReturnType<typeof ledgerRecord>;

function State({ state, underReplicated, offloaded }: Ledger) {
  if (offloaded) return <Badge>offloaded</Badge>;
  if (underReplicated) return <Badge tone="warn">under-replicated</Badge>;
  return state === 'OPEN' ? <Badge tone="accent">being written</Badge> : <Badge>{state.toLowerCase()}</Badge>;
}

function entriesOfOpen(lastConfirmed: string, { ledgerId, entries }: Ledger): number {
  const [last, entry] = lastConfirmed.split(':').map(Number);
  return last === ledgerId ? (entry ?? -1) + 1 : entries;
}

/** A bookie may have joined a ledger later, in place of one that failed. */
function Held({ ledger, bookie, isUp }: { ledger: Ledger; bookie: string; isUp: boolean }) {
  const held = ledger.segments.filter(({ bookies }) => bookies.includes(bookie));
  if (held.length === 0) return <span className="muted">–</span>;
  const isAll = held.length === ledger.segments.length;
  const since = held.map(({ firstEntryId }) => `from entry ${firstEntryId}`).join(', ');
  return <span className={`held ${isUp ? '' : 'lost'}`}>{isAll ? 'all' : since}</span>;
}
