export type Step = () => Promise<unknown>;

/** The steps for one tenant, namespace or topic, in order. */
export interface Task {
  readonly owner: string;
  readonly steps: readonly Step[];
}

/** How the target differs from the source. Taking it changes nothing. */
export class Survey {
  readonly tenants = new Map<string, string[]>();
  readonly topics = new Map<string, number>();
  /** Namespaces that the source has marked as migrated. */
  readonly marked = new Set<string>();
  /** Tenants, namespaces and topics that were deleted on the target after their cut-over. */
  readonly removed = new Set<string>();
  settingsCount = 0;
  schemasCount = 0;
  /** Lines for the plan: changes to what the target has, values that it keeps, what it cannot take over, and what prevents the copy. */
  readonly changed: string[] = [];
  readonly kept: string[] = [];
  readonly leftOut: string[] = [];
  readonly conflicts: string[] = [];
  /** Of copies whose original is gone. */
  readonly deletions: Task[] = [];
  /** Of tenants and namespaces, in order. */
  readonly tasks: Task[] = [];
  readonly topicTasks: Task[] = [];
  /** By tenant, namespace or topic. A failure to survey or copy one does not stop the others. */
  readonly errors = new Map<string, unknown>();

  get namespaces(): string[] {
    return [...this.tenants.values()].flat();
  }

  get lines(): string[] {
    return [...this.leftOut, ...this.kept, ...this.changed, ...this.conflicts];
  }

  async isolating(owner: string, work: () => Promise<void>): Promise<void> {
    await work().catch((error: unknown) => this.errors.set(owner, error));
  }

  run({ owner, steps }: Task): Promise<void> {
    return this.isolating(owner, async () => {
      for (const step of steps) await step();
    });
  }
}
