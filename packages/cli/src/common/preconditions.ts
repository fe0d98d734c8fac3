import { isUtf8 } from 'node:buffer';
import { existsSync, readFileSync } from 'node:fs';
import { cliErrors } from './errors.ts';

export function checkPlatform(platform: string = process.platform): void {
  if (platform === 'linux' || platform === 'darwin') return;
  throw cliErrors.USAGE(`Daybook supports Linux and macOS, not ${platform}. On Windows, use WSL 2 or a container.`);
}

/** Node replaces invalid bytes in arguments with U+FFFD, which would silently alter a payload or a name. */
export function checkArgumentEncoding(argv: readonly string[]): void {
  const index = argv.findIndex((word) => word.includes('\ufffd'));
  if (index < 0 || (existsSync('/proc/self/cmdline') && isUtf8(readFileSync('/proc/self/cmdline')))) return;
  throw cliErrors.USAGE(`argument ${index - 1} is not UTF-8. To publish other bytes, use --file or standard input`);
}
