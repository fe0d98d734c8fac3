/* The answers of the broker's diagnosis routes (docs/reference/diagnosis.md). */

export interface Action {
  label: string;
  method: 'PUT' | 'POST' | 'DELETE';
  path: string;
  body?: unknown;
  destructive: boolean;
  effect: string;
}

export interface Problem {
  kind: string;
  severity: 'critical' | 'warning' | 'info';
  subject: { [Part in 'topic' | 'subscription' | 'namespace' | 'tenant' | 'bookie' | 'broker' | 'transaction' | 'cluster']?: string };
  summary: string;
  cause: string;
  since: number | null;
  remedy: { text: string; command?: string; actions: Action[] };
}

export interface ProblemReport {
  atMs: number;
  scope: 'cluster' | 'permitted';
  problems: Problem[];
  omittedCount: number;
  incomplete: string[];
}

export interface SubscriptionRow {
  topic: string;
  subscription: string;
  backlog: number;
  ageMs: number | null;
  drainMs: number | null;
  consumers: number;
  rateIn: number;
  ackRate: number;
  problem: 'stalled-subscription' | 'no-consumers' | 'growing-backlog' | null;
  involvedIn: ('blocking-transaction' | 'backlog-quota')[];
}

export interface SubscriptionList {
  total: number;
  subscriptions: SubscriptionRow[];
  incomplete: string[];
}

export interface History {
  atMs: number;
  stepMs: number;
  rateIn: number[];
  rateOut: number[];
  backlog: number[];
  silent: string[];
}
