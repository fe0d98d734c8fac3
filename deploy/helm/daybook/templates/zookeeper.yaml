{{- if .Values.zookeeper.enabled }}
{{- $name := printf "%s-zookeeper" (include "daybook.name" .) -}}
{{- $isEnsemble := gt (int .Values.zookeeper.replicas) 1 -}}
{{- include "daybook.checkZooKeeperSize" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "zookeeper") | nindent 4 }}
data:
  zoo.cfg: |
    dataDir=/data
    clientPort=2181
    # A lost leader is replaced after syncLimit ticks, and only then do the sessions of its zone begin to expire.
    tickTime=1000
    initLimit=20
    syncLimit=5
    minSessionTimeout=4000
    maxSessionTimeout=40000
    autopurge.snapRetainCount=5
    autopurge.purgeInterval=24
    admin.enableServer=false
    4lw.commands.whitelist=ruok,srvr,mntr
    {{- if $isEnsemble }}
    quorumListenOnAllIPs=true
    {{- range $i := until (int .Values.zookeeper.replicas) }}
    server.{{ add $i 1 }}={{ $name }}-{{ $i }}.{{ $name }}.{{ $.Release.Namespace }}.svc:2888:3888
    {{- end }}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "zookeeper") | nindent 4 }}
spec:
  replicas: {{ .Values.zookeeper.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: {{- include "daybook.selector" (list . "zookeeper") | nindent 6 }}
  template:
    metadata: {{- include "daybook.podMetadata" (list . "zookeeper") | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {{ include "daybook.podSecurity" (list . "zookeeper") }}
      {{- include "daybook.scheduling" (list . "zookeeper") | nindent 6 }}
      {{- if $isEnsemble }}
      # Empty servers must never form a quorum among themselves, which would erase the metadata. Only the first
      # majority may start empty, so the first election always includes server 0. The others wait for a leader.
      initContainers:
        - name: await-leader
          image: {{ .Values.zookeeper.image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - bash
            - -c
            - |
              trap 'exit 1' TERM
              # A server resolves its own name once. DNS may still return its previous address, which would keep it out of
              # the quorum. The fully qualified name comes from /etc/hosts instead.
              name=$(hostname -f) && sed "s/\.{{ $name }}.{{ .Release.Namespace }}.svc:/.${name#*.}:/" /conf/zoo.cfg >/tmp/zoo.cfg || exit 1
              ordinal=${HOSTNAME##*-}
              echo $((ordinal + 1)) >/data/myid
              if [ -e /data/version-2/currentEpoch ] || [ "$ordinal" -le {{ div .Values.zookeeper.replicas 2 }} ]; then exit 0; fi
              echo 'This server is empty and waits for a leader. To finish growing from one server, delete the pod {{ $name }}-0.'
              while sleep 2; do
                for peer in {{ until (int .Values.zookeeper.replicas) | join " " }}; do
                  timeout 5 bash -c "exec 3<>/dev/tcp/{{ $name }}-$peer.{{ $name }}.{{ .Release.Namespace }}.svc/2181 &&
                    printf srvr >&3 && grep -q '^Mode: leader' <&3" 2>/dev/null && exit 0
                done
              done
              exit 1
          resources: {{- toYaml .Values.zookeeper.resources | nindent 12 }}
          securityContext: {{ include "daybook.containerSecurity" (list . "zookeeper") }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: configuration, mountPath: /conf }
            - { name: scratch, mountPath: /tmp }
      {{- end }}
      containers:
        - name: zookeeper
          image: {{ .Values.zookeeper.image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: JVMFLAGS
              value: -Xmx{{ .Values.zookeeper.heap }}
          ports:
            - { name: client, containerPort: 2181 }
            - { name: peer, containerPort: 2888 }
            - { name: election, containerPort: 3888 }
          startupProbe:
            tcpSocket: { port: client }
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            tcpSocket: { port: client }
            periodSeconds: 10
            failureThreshold: 6
          # It answers with a mode once it has a quorum.
          readinessProbe:
            exec: { command: [bash, -c, "exec 3<>/dev/tcp/127.0.0.1/2181 && printf srvr >&3 && grep -q ^Mode <&3"] }
            periodSeconds: 10
            timeoutSeconds: 5
          resources: {{- toYaml .Values.zookeeper.resources | nindent 12 }}
          securityContext: {{ include "daybook.containerSecurity" (list . "zookeeper") }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: {{ ternary "scratch" "configuration" $isEnsemble }}, mountPath: /conf/zoo.cfg, subPath: zoo.cfg }
            - { name: scratch, mountPath: /tmp }
            - { name: scratch, mountPath: /logs }
            - { name: scratch, mountPath: /datalog }
            {{- range .Values.zookeeper.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: configuration
          configMap: { name: {{ $name }} }
        - name: scratch
          emptyDir: {}
        {{- range .Values.zookeeper.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.zookeeper.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.zookeeper.persistence.size }} } }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "zookeeper") | nindent 4 }}
spec:
  clusterIP: None
  # Servers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "daybook.selector" (list . "zookeeper") | nindent 4 }}
  ports:
    - { name: client, port: 2181, targetPort: client }
    - { name: peer, port: 2888, targetPort: peer }
    - { name: election, port: 3888, targetPort: election }
---
# A stable address for a single server. DNS caches keep a pod's old address for longer than a session lasts.
# Running pods still need it while the ensemble grows, and during a rollback to a chart without it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-0
  labels: {{- include "daybook.labels" (list . "zookeeper") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  # Session timeouts start with the server, and the readiness probe can pass 10 s later.
  publishNotReadyAddresses: true
  selector:
    {{- include "daybook.selector" (list . "zookeeper") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-0
  ports:
    - { name: client, port: 2181, targetPort: client }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "zookeeper") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "daybook.selector" (list . "zookeeper") | nindent 6 }}
{{- end }}
