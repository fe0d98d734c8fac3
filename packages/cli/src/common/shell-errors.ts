import { defineErrors } from '@daybook/runtime';

export const shellErrors = defineErrors('SHELL', {
  PROBLEMS: { retry: 'never', text: (count: number, what: string) => `${count} ${count === 1 ? 'problem' : 'problems'} found: ${what}` },
  NOT_CONFIRMED: {
    retry: 'never',
    text: (what: string, flag: string) => `nothing was done. This would ${what}. To confirm, repeat the command with ${flag}`,
  },
  NO_SUCH_BOOKIE: {
    retry: 'later',
    text: (bookie: string, known: string) => `bookie ${bookie} is not registered in this cluster; available bookies: ${known || 'none'}`,
  },
  BOOKIE_ANSWER: { retry: 'later', text: (bookie: string, code: string) => `bookie ${bookie} returned ${code}` },
  HTTP: { retry: 'never', text: (url: string, status: number, text: string) => `${url} returned ${status}: ${text}` },
  HTTP_UNREACHABLE: {
    retry: 'later',
    text: (url: string, detail: string) =>
      `${url} cannot be reached (${detail}): use the httpPort of a running bookie, and for https set DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH to the CA certificate`,
  },
});
