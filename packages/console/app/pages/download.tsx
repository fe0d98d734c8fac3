import { download, downloadLimits } from '../api/download.ts';
import type { Scan } from '../api/messages.ts';
import { partsOf } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { plural } from '../ui/format.ts';

/** Downloads what the list shows. `isEdited`: the search form has changes that were not submitted. */
export function DownloadDialog({ scan, isEdited }: { scan: Scan; isEdited: boolean }) {
  const isFiltered = Object.keys(scan.filter).length > 0;
  return (
    <FormDialog
      opener="Download"
      title={isFiltered ? 'Download the matching messages' : 'Download messages'}
      description={
        <p>
          The file has the {scan.direction === 'forward' ? 'first' : 'newest'}{' '}
          {isFiltered ? 'matches of the search that the list shows' : 'messages, unfiltered'}, with their schemas. <code>daybook import</code> reads
          it. For a whole topic, use <code>daybook export</code>.
        </p>
      }
      submit="Download"
      act={async (fields, { signal }) => {
        const countMax = Number(fields.get('count'));
        const { file, messagesCount, unreadableCount, isComplete } = await download(scan, countMax, signal);
        const limit = isComplete ? '' : messagesCount >= countMax ? ' There may be more.' : ' The size or scan limit stopped the download.';
        const unreadable = unreadableCount === 0 ? '' : ` Left out ${plural(unreadableCount, 'unreadable message')}.`;
        if (messagesCount === 0) throw new Error(`No message matches.${limit}${unreadable}`);
        const href = URL.createObjectURL(file);
        Object.assign(document.createElement('a'), { href, download: `${partsOf(scan.topic).name}.jsonl` }).click();
        setTimeout(() => URL.revokeObjectURL(href), 60_000);
        return `Downloaded ${plural(messagesCount, 'message')}.${limit}${unreadable}`;
      }}
    >
      {isEdited && <p className="note">What you have typed in the search form is not applied. To use it, cancel and press Search.</p>}
      <Field label="At most (messages)">
        <input name="count" type="number" min="1" max={downloadLimits.messages} required defaultValue="1000" />
      </Field>
    </FormDialog>
  );
}
