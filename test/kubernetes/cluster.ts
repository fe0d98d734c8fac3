import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { scratchFolder } from '../compatibility/releases.ts';

export type Role = 'zookeeper' | 'bookie' | 'broker' | 'autorecovery';
export const release = 'daybook';

export interface PodStatus {
  name: string;
  isReady: boolean;
  isTerminating: boolean;
  restarts: number;
  node: string;
  address: string;
}

/** Of the chart, as after `--set`. */
export type Values = Readonly<Record<string, string | number>>;

export const chart = 'deploy/helm/daybook';
const outside = 'outside';

interface Items<T> {
  items: T[];
}

interface PodObject {
  metadata: { name: string; deletionTimestamp?: string };
  spec: { nodeName?: string };
  status: { podIP?: string; conditions?: { type: string; status: string }[]; containerStatuses?: { restartCount: number }[] };
}

interface NodeObject {
  metadata: { name: string; labels: Record<string, string> };
  status: { addresses: { type: string; address: string }[] };
}

interface WorkloadObject {
  metadata: { generation: number };
  spec: { replicas: number };
  status: { observedGeneration?: number; replicas?: number; updatedReplicas?: number; readyReplicas?: number };
}

/** One release of the chart in its own namespace, which admits only restricted pods. The nodes must be reachable. */
export class Cluster {
  readonly #context: string;
  readonly namespace: string;
  /** Polling goes through `kubectl proxy`, which is much cheaper than a process per request. */
  readonly #socketPath = `${scratchFolder()}/api`;
  #url = '';
  #nodePort = '';
  #avoidedNode: string | undefined;

  private constructor(context: string, namespace: string) {
    this.#context = context;
    this.namespace = namespace;
  }

  static async start(context: string, namespace: string): Promise<Cluster> {
    const cluster = new Cluster(context, namespace);
    const proxy = spawn('kubectl', [`--context=${context}`, 'proxy', `--unix-socket=${cluster.#socketPath}`], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    process.once('exit', () => proxy.kill());
    await once(proxy.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
    await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found');
    await cluster.kubectl('create', 'namespace', namespace);
    await cluster.kubectl('label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted');
    // Beside the chart's own service, so that the chart is installed as it is.
    const selector = `app.kubernetes.io/name=daybook,app.kubernetes.io/instance=${release},app.kubernetes.io/component=broker`;
    await cluster.kubectl('create', 'service', 'nodeport', outside, '--tcp=8080:8080');
    await cluster.kubectl('set', 'selector', 'service', outside, selector);
    // As with broker.service.preferSameZone.
    await cluster.kubectl('patch', 'service', outside, '--patch={"spec":{"trafficDistribution":"PreferClose"}}');
    cluster.#nodePort = await cluster.kubectl('get', 'service', outside, '--output=jsonpath={.spec.ports[0].nodePort}');
    await cluster.avoid(undefined);
    return cluster;
  }

  /** `url` reaches the brokers through that node. */
  async nodes(): Promise<{ name: string; zone: string | undefined; url: string }[]> {
    const { items } = JSON.parse(await this.kubectl('get', 'nodes', '--output=json')) as Items<NodeObject>;
    return items.map(({ metadata: { name, labels }, status }) => ({
      name,
      zone: labels['topology.kubernetes.io/zone'],
      url: `http://${status.addresses.find(({ type }) => type === 'InternalIP')?.address}:${this.#nodePort}`,
    }));
  }

  /** From now on, `url` and `reachablePod` use other nodes. */
  async avoid(node: string | undefined): Promise<void> {
    this.#avoidedNode = node;
    this.#url = (await this.nodes()).find(({ name }) => name !== node)?.url ?? '';
  }

  async reachablePod(role: Role): Promise<string> {
    const pods = (await this.pods(role)).filter(({ node }) => node !== this.#avoidedNode);
    return (pods.find(({ isTerminating }) => !isTerminating) ?? pods[0])?.name ?? '';
  }

  get url(): string {
    return this.#url;
  }

  /** Resolves when the objects are applied, not when pods are ready. */
  async install(values: Values, { helm = 'helm', from = chart } = {}): Promise<void> {
    await this.helm(['upgrade', '--install', '--reset-values', release, from], values, helm);
  }

  async upgrade(changes: Values, helm = 'helm'): Promise<void> {
    await this.helm(['upgrade', '--reuse-values', release, chart], changes, helm);
  }

  async helm(words: readonly string[], values: Values = {}, command = 'helm'): Promise<string> {
    const sets = Object.entries(values).map(([name, value]) => `--set=${name}=${value}`);
    return (await run(command, [...words, ...sets, `--kube-context=${this.#context}`, `--namespace=${this.namespace}`], limits)).stdout;
  }

  /** Runs a Bash script, in which Helm and kubectl work on this namespace. A failed command ends it. */
  async shell(script: string, variables: Readonly<Record<string, string | undefined>>): Promise<string> {
    const kubectl = 'kubectl() { command kubectl --context="$HELM_KUBECONTEXT" --namespace="$HELM_NAMESPACE" "$@"; }';
    const env = { ...process.env, ...variables, HELM_KUBECONTEXT: this.#context, HELM_NAMESPACE: this.namespace };
    return (await run('bash', ['-ec', `${kubectl}\n${script}`], { ...limits, env })).stdout;
  }

  async uninstall(): Promise<void> {
    await this.helm(['uninstall', release, '--ignore-not-found']);
  }

  async scale(role: Role, replicas: number): Promise<void> {
    await this.kubectl('scale', workload(role), `--replicas=${replicas}`);
  }

  async replicas(role: Role): Promise<number> {
    return (await this.#workload(role)).spec.replicas;
  }

  async pods(role: Role): Promise<PodStatus[]> {
    const { items } = JSON.parse(await this.#read('/api/v1', `pods?labelSelector=app.kubernetes.io/component=${role}`)) as Items<PodObject>;
    return items.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      node: spec.nodeName ?? '',
      address: status.podIP ?? '',
      isReady: status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true,
      isTerminating: metadata.deletionTimestamp !== undefined,
      restarts: status.containerStatuses?.[0]?.restartCount ?? 0,
    }));
  }

  async isRolledOut(role: Role): Promise<boolean> {
    const { metadata, spec, status } = await this.#workload(role);
    const counts = [status.replicas, status.updatedReplicas, status.readyReplicas].map((count) => count ?? 0);
    const isSeen = (status.observedGeneration ?? 0) >= metadata.generation && counts.every((count) => count === spec.replicas);
    if (!isSeen) return false;
    // A StatefulSet counts a deleted pod as ready until its container stops.
    const pods = await this.pods(role);
    return pods.length === spec.replicas && pods.every(({ isReady, isTerminating }) => isReady && !isTerminating);
  }

  async deletePod(pod: string): Promise<void> {
    await this.kubectl('delete', 'pod', pod, '--wait=false');
  }

  /** Signals Daybook's process directly, because a shorter grace period does not stop a terminating pod. */
  async signal(pod: string, signal: 'TERM' | 'KILL'): Promise<void> {
    const script = `cd /proc; for id in [0-9]*; do if grep -qs 'bin/daybook[.]js' $id/cmdline; then kill -${signal} $id; exit; fi; done; exit 1`;
    await this.exec(pod, ['sh', '-c', script]).catch((error: { code: number }) => {
      // The shell may die with its container.
      if (error.code !== 137) throw error;
    });
  }

  /** As `kubectl drain` does; false if a disruption budget forbids it. */
  async evict(pod: string): Promise<boolean> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } };
    try {
      await this.submit(JSON.stringify(eviction), 'create', '--raw', `/api/v1/namespaces/${this.namespace}/pods/${pod}/eviction`);
      return true;
    } catch (error) {
      if (/disruption budget/.test(String(error))) return false;
      throw error;
    }
  }

  async deleteClaims(pods: readonly string[]): Promise<void> {
    const names = (await this.kubectl('get', 'persistentvolumeclaims', '--output=name')).split('\n');
    const doomed = names.filter((name) => pods.some((pod) => name.endsWith(`-${pod}`)));
    if (doomed.length > 0) await this.kubectl('delete', '--wait=false', ...doomed);
  }

  async exec(pod: string, command: readonly string[]): Promise<string> {
    return await this.kubectl('exec', pod, '--', ...command);
  }

  async get(pod: string, port: number, path: string): Promise<string> {
    // The API server's proxy passes no credentials on, so the request comes from the pod itself.
    const program = `const token = process.env.DAYBOOK_METADATA_CREDENTIALS ?? process.env.DAYBOOK_METRICS_TOKEN;
      const response = await fetch('http://127.0.0.1:${port}${path}', { headers: { authorization: 'Bearer ' + token } });
      if (!response.ok) throw new Error(await response.text());
      process.stdout.write(await response.text());`;
    return await this.exec(pod, ['node', '--input-type=module', '--eval', program]);
  }

  async log(pod: string): Promise<string> {
    return await this.#read('/api/v1', `pods/${pod}/log`);
  }

  async close(): Promise<void> {
    await this.kubectl('delete', 'namespace', this.namespace, '--wait=false');
  }

  /** Runs kubectl with a manifest on standard input. */
  async submit(manifest: string, ...words: string[]): Promise<void> {
    const running = this.#run([...words, '--filename=-']);
    running.child.stdin?.end(manifest);
    await running;
  }

  async kubectl(...words: string[]): Promise<string> {
    return (await this.#run(words)).stdout;
  }

  async #workload(role: Role): Promise<WorkloadObject> {
    return JSON.parse(await this.#read('/apis/apps/v1', workload(role))) as WorkloadObject;
  }

  async #read(api: string, resource: string): Promise<string> {
    const path = `${api}/namespaces/${this.namespace}/${resource}`;
    const [response] = (await once(get({ socketPath: this.#socketPath, path, signal: AbortSignal.timeout(30_000) }), 'response')) as [
      IncomingMessage,
    ];
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`${path} returned ${response.statusCode}: ${body}`);
    return body;
  }

  #run(words: readonly string[]) {
    return run('kubectl', [`--context=${this.#context}`, `--namespace=${this.namespace}`, ...words], limits);
  }
}

const run = promisify(execFile);
const limits = { encoding: 'utf8', maxBuffer: 64 << 20, timeout: 330_000 } as const;

function workload(role: Role): string {
  return `${role === 'bookie' || role === 'zookeeper' ? 'statefulsets' : 'deployments'}/${release}-${role}`;
}
