import { useLayoutEffect, useState } from 'preact/hooks';
import { collectGarbage } from '../../api/operations';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice, Loading } from '../../components/states';
import { counted, sentence } from '../../lib/format';
import { refreshQueries, useAction } from '../../lib/query';

type Report = Awaited<ReturnType<typeof collectGarbage>> & { dryRun: boolean };

/** Shows what a collection would remove, and then runs it. Closing the dialog stops either. */
export function CollectDialog({ onClose }: { onClose: () => void }) {
  const [closed] = useState(() => new AbortController());
  const [report, setReport] = useState<Report>();
  const { run, busy, error } = useAction(async (dryRun: boolean) => {
    setReport({ ...(await collectGarbage(dryRun, closed.signal)), dryRun });
    if (!dryRun) refreshQueries();
  });
  useLayoutEffect(() => {
    run(true);
    return () => closed.abort();
  }, []);
  const done = report?.dryRun === false;
  return (
    <Dialog title={done ? 'The collection has finished' : 'Collect garbage now?'} onClose={onClose}>
      {busy ? <Loading /> : report && <p role="status">{sentence(report.result.message)}</p>}
      {report && report.items.length > 0 && (
        <ul class="outcomes" aria-label="Findings" tabIndex={0}>
          {report.items.map((item) => (
            <li key={item}>{item}</li>
          ))}
          {report.omitted > 0 && <li class="quiet">and {counted(report.omitted, 'other')}</li>}
        </ul>
      )}
      <ErrorNotice error={error} />
      <div class="dialog-actions">
        <button class="button" onClick={onClose}>
          {done ? 'Close' : 'Cancel'}
        </button>
        {report?.dryRun && (
          <button class="button danger" aria-disabled={busy} onClick={() => run(false)}>
            Collect
          </button>
        )}
      </div>
    </Dialog>
  );
}
