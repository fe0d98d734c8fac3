import { ProgressLine, printWarning } from '../../terminal/output.ts';

export interface Progress {
  tell(text: string): void;
  warn(text: string): void;
}

/** Runs `work` with a progress line on standard error. */
export async function withProgress<T>(isQuiet: boolean | undefined, work: (progress: Progress, endLine: () => void) => Promise<T>): Promise<T> {
  const line = new ProgressLine(() => performance.now());
  const warn = (text: string): void => {
    line.end();
    printWarning(text);
  };
  return work({ tell: (text) => void (isQuiet || line.tell(text)), warn }, () => line.end()).finally(() => line.end());
}
