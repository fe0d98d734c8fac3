#!/usr/bin/env bash
# lint-chart.sh: Helm's own lint, and everything that the chart renders against the API schemas of the oldest and the newest Kubernetes that it is made for.
# Needs no cluster. The last line is `N passed, N failed`.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/kubernetes/tools.sh
{ command -v helm >/dev/null || ensure_helm; } && ensure_schemas || { echo '0 passed, 1 failed'; exit 1; }
chart=deploy/helm/daybook oldest=1.27 newest=1.37 passed=0 failed=0
rendered=$(mktemp --suffix=.yaml) && trap 'rm -f "$rendered"' EXIT

# Unknown fields, unknown kinds, or a template that does not render: anything it says is a failure.
validate() {
  local version=$1
  shift
  helm template daybook $chart --kube-version "$version.0" "$@" >"$rendered" || return 1
  ! "$tools/python/bin/kubernetes-validate" --strict --quiet --kubernetes-version "$version" "$rendered" 2>&1 | grep .
}

check() {
  local output
  if output=$("$@" 2>&1); then passed=$((passed + 1)); else failed=$((failed + 1)) && printf 'FAILED %s\n%s\n' "$*" "$output"; fi
}

production="--values=$chart/values-production.yaml"
options='--set=broker.ingress.enabled=true,broker.autoscaling.enabled=true,dashboards.enabled=true,zookeeper.replicas=3'
for values in '' "$production" "$options"; do
  # shellcheck disable=SC2086 # several words
  check helm lint --strict $chart $values
  for version in $oldest $newest; do
    # shellcheck disable=SC2086
    check validate $version $values
  done
done
check validate $newest --set=bookie.enforceMinReplicas=true
check validate $newest --set=tls.existingSecret=certificates
check validate $newest --set=tls.existingSecret=certificates,auth.enabled=false
check validate $newest --set=tls.existingSecret=certificates,metadata.tls=true,zookeeper.enabled=false,metadata.url=zk://zookeeper:2281/daybook
# A ZooKeeper of one's own must be reached through the network policy.
own='--set=zookeeper.enabled=false,networkPolicy.enabled=true'
for to in '' '--set=networkPolicy.zookeeper[0].ipBlock.cidr=10.1.0.0/16'; do
  # shellcheck disable=SC2086
  check validate $newest $own '--set=metadata.url=zk://one\,two:2281\,three/daybook' $to
  check grep -Pzqe "- port: 2181\n +- port: 2281\n${to:+ +to:\n +- ipBlock:\n +cidr: 10.1.0.0/16\n}---" "$rendered"
done
# Brokers alone on an external BookKeeper, then with bookies that join it.
external='--set=networkPolicy.enabled=true,externalBookKeeper.metadataServiceUri=zk+hierarchical://one;two:2281/bk/ledgers'
not() { ! "$@"; }
check validate $newest "$external" --set=bookie.enabled=false
check not grep -E 'name: daybook-(bookie|autorecovery)' "$rendered"
check grep -Fq 'bookkeeperMetadataServiceUri=zk+hierarchical://one;two:2281/bk/ledgers' "$rendered"
check grep -Pzqe '- port: 2181\n +- port: 2281\n +- port: 3181\n' "$rendered"
check validate $newest "$external"
check test "$(grep -Fc 'value: zk://one,two:2281/bk' "$rendered")" = 2
check not helm template daybook $chart --set=bookie.enabled=false
check validate $newest --set=networkPolicy.enabled=true \
  '--set-json=tieredStorage={"bucket":"b","endpoint":"http://127.0.0.1:9000","existingSecret":"s3","serviceAccountName":"a","thresholdBytes":0}'
for text in OffloadBucket=b SizeThresholdBytes=0 DeletionLagMs=14400000 'port: 9000' 'secretRef: { name: "s3" }'; do
  check grep -Fq "$text" "$rendered"
done
check validate $oldest --set=networkPolicy.enabled=true \
  '--set-json=backup={"schedule":"0 3 * * *","timeZone":"UTC","location":"s3://b/p","endpoint":"http://127.0.0.1:9001","existingSecret":"s3"}'
for text in 'kind: CronJob' '"s3://b/p"' --keep=14 --s3-endpoint=http://127.0.0.1:9001 'port: 9001' file:/keys/admin.token; do
  check grep -Fqe "$text" "$rendered"
done
for auth in true false; do
  check validate $newest --set=backup.schedule=@daily,backup.existingClaim=share,auth.enabled=$auth
  check grep -Fq '"claimName":"share"' "$rendered"
done
check not helm template daybook $chart --set=backup.schedule=@daily
helm template daybook $chart --set=backup.schedule=@weekly,backup.location=s3://b,backup.alertAfterHours=170,alerts.enabled=true >"$rendered"
for text in '> 170 * 3600' 'for: 170h'; do check grep -Fq "$text" "$rendered"; done
# Offline, a job creates the credentials. Bookies get the secret only where it is required.
check validate $newest
check grep -Fq 'args: ["cluster","daybook-cluster",' "$rendered"
check test "$(grep -c 'key: metadata.credentials' "$rendered") $(grep -c 'key: bookie.secret' "$rendered")" = '3 1'
check validate $oldest --set=clusterAuth.mode=enforced,clusterAuth.existingSecret=mine,tls.existingSecret=certificates
check grep -Fq 'args: [shell, protectmetadata]' "$rendered"
check not grep -F daybook-cluster "$rendered"
check validate $newest --set=clusterAuth.mode=permissive
check grep -Fq 'args: [shell, protectmetadata, --open]' "$rendered"
for values in --set=clusterAuth.mode=disabled --set=rbac.create=false,auth.existingSecret=mine; do
  check validate $newest $values
  check not grep -E 'DAYBOOK_(CLUSTER_SECRET|METADATA_CREDENTIALS)' "$rendered"
done
check validate $newest "$external"
check test "$(grep -Ec 'DAYBOOK_(CLUSTER_SECRET|METADATA_CREDENTIALS)' "$rendered")" = 1
helm template daybook $chart --set=podMonitor.enabled=true >"$rendered"
for text in DAYBOOK_METRICS_TOKEN '["metrics","daybook-metrics"]' 'credentials: { name: daybook-metrics, key: metrics.token }'; do
  check grep -Fq "$text" "$rendered"
done
has() { for text; do check grep -Fqe "$text" "$rendered"; done; }
refuses() { helm template daybook $chart "${@:2}" 2>&1 | grep -Fqe "$1"; }
count() { grep -Fce "$1" "$rendered"; }
check test "$(count DAYBOOK_METRICS_TOKEN) $(count ALLOW_ANONYMOUS) $(count --allow-anonymous)" = '3 0 0'
check validate $newest --set=clusterAuth.mode=disabled
check test "$(count ALLOW_ANONYMOUS) $(count --allow-anonymous)" = '2 1'
check validate $newest --set=clusterAuth.mode=permissive,auth.existingSecret=mine
check test "$(count ALLOW_ANONYMOUS) $(count 'key: metrics.token')" = '1 3'
check not grep -F daybook-metrics "$rendered"
check refuses 'apply.tenants.acme.namespaces.shop has no value' '--set-json=apply.tenants={"acme":{"namespaces":{"shop":null}}}'
# Egress follows the settings, and accepts more.
check validate $newest "$production" --set=podMonitor.enabled=false,bookie.autoscaling.enabled=true \
  '--set=broker.config.openIDAllowedTokenIssuers=https://a.example\,https://b.example:8444/realm,networkPolicy.extraEgress[0].ports[0].port=4317'
has 'port: 8444' 'port: 4317' daybook-remote-clusters daybook-api-server-broker daybook-api-server-autorecovery \
  bookieScaling=apply bookieScalingWriteBytesPerSecond=100000000 '"verbs":["get","patch"]' 'trafficDistribution: PreferClose'
check not grep -E 'kind: ClusterRole' "$rendered"
check validate $oldest --set=bookie.autoscaling.enabled=true,bookie.autoscaling.recommendOnly=true,zones.automatic=false
check not grep -E 'patch"|endpointslices|POD_ZONE' "$rendered"
check refuses 'at least 3' --set=bookie.autoscaling.enabled=true,bookie.autoscaling.minReplicas=2
check refuses apiServerCidrs --set=bookie.autoscaling.enabled=true,networkPolicy.enabled=true
# TLS ports, whichever value opens them.
check validate $newest --set=broker.config.brokerServicePortTls=7651,networkPolicy.enabled=true
has '"port":7651' '{ port: 7651 }'
helm template daybook $chart --api-versions=gateway.networking.k8s.io/v1alpha2/TLSRoute --set=broker.tls.certManager.issuerName=ca \
  '--set-json=broker.gateway={"http":{"parentRefs":[{"name":"g"}]},"pulsar":{"parentRefs":[{"name":"g"}],"hostnames":["p.example"]}}' >"$rendered"
has 'kind: Certificate' 'subject: {' daybook-broker.default.svc.cluster.local 'timeouts:' '"secretName":"daybook-broker-tls"' 'kind: HTTPRoute' k8s.io/v1alpha2 'name: daybook-broker, port: 6651'
check refuses 'needs broker.tls' '--set=broker.gateway.pulsar.parentRefs[0].name=g'
# Values for one role.
check validate $oldest --set=platformAssignsUser=true,nodeSelector.pool=a,bookie.nodeSelector.disk=nvme,broker.securityContext.readOnlyRootFilesystem=false \
  '--set=zookeeper.extraVolumes[0].name=x,zookeeper.extraVolumes[0].emptyDir.medium=Memory' '--set-json=apply.tenants={"acme":{}}'
has 'nodeSelector: {"disk":"nvme","pool":"a"}' '"readOnlyRootFilesystem":false' '"medium":"Memory"' --file=/state/
check test "$(grep -c nvme "$rendered") $(grep -c runAsUser "$rendered")" = '1 0'
# A lost zone does not count, and neither do the old pods of a rollout.
helm template daybook $chart "$production" --show-only=templates/{bookie,broker}.yaml >"$rendered"
check test "$(count DoNotSchedule) $(count 'nodeTaintsPolicy: Honor') $(count 'matchLabelKeys: [pod-template-hash]')" = '4 4 2'
check refuses 'needs Kubernetes 1.30' --kube-version=1.29.0 --set=bookie.guardReplicas=true
# A value that would be ignored is refused by name.
check node test/kubernetes/chart-fields.mjs --check "$tools"/python/lib/*/site-packages/kubernetes_validate/kubernetes-json-schema/v$newest.0-local/_definitions.json
for value in broker.resources.limit.memory=1Gi bookie.resources.limits.memroy=1Gi affinity.nodeAffinity.required.x=1 'tolerations[0].efect=a' \
  podSecurityContext.runAsUsr=1 'networkPolicy.clients[0].podSelector.matchLabel.a=b'; do
  check refuses 'not allowed' "--set=$value"
done
ignored=(metadata.url=zk://a/b broker.ingress.host=a broker.autoscaling.maxReplicas=4 bookie.autoscaling.diskPercent=50 bookie.minReplicas=4
  bookie.persistence.journal.size=1Gi zookeeper.persistence.journal.enabled=true tieredStorage.region=a backup.location=s3://a podMonitor.interval=1m
  broker.service.httpsPort=443 broker.tls.certManager.issuerKind=A serviceAccount.name=a broker.config.maxMesageSize=1 bookie.config.clusterNam=a)
helm template daybook $chart "${ignored[@]/#/--set=}" >"$rendered" 2>&1
has "${ignored[@]%=*}"
check refuses 'broker.replicas would have no effect with broker.autoscaling.enabled' --set=broker.autoscaling.enabled=true,broker.replicas=3
check refuses 'image.tag would have no effect' "--set=image.tag=a,image.digest=sha256:$(printf %064d 0)"
check helm template daybook $chart "$production" --set=zookeeper.enabled=false,metadata.url=zk://a/b,networkPolicy.enabled=false,broker.autoscaling.enabled=true
# The documented rules of each cloud. Every volume names a class that can expand, and a load balancer is internal.
cloud() { # NAME STORAGE_CLASS ANNOTATION OPTIONS...
  check validate $newest "$production" "--values=$chart/values-$1.yaml" --set=broker.tls.existingSecret=tls,broker.tls.service.type=LoadBalancer "${@:4}"
  check test "$(count accessModes) $(count "storageClassName: $2") $(count "$3")" = '3 3 1'
}
cloud eks gp3 'aws-load-balancer-scheme: internal' --set=tieredStorage.bucket=b,tieredStorage.serviceAccountName=role \
  --set=backup.schedule=@daily,backup.location=s3://b,backup.serviceAccountName=role
# The controller handles only the type "external". The VPC CNI sees the Service's address, and needs equal ports.
has 'aws-load-balancer-type: external' 'cidr: 172.16.0.0/12' '{ name: http, port: 8080,' '{ name: pulsar, port: 6650,' '"port":8443' '"port":6651'
# Pod Identity, for brokers and backups.
check test "$(grep -Pzo -- '- port: 80\n +to:\n +- ipBlock:\n +cidr: 169.254.170.23/32\n' "$rendered" | grep -ac cidr)" = 2
cloud aks managed-csi-premium 'azure-load-balancer-internal: "true"'
has 'cidr: 0.0.0.0/0'
cloud gke premium-rwo 'networking.gke.io/load-balancer-type: Internal'
helm template daybook $chart "--values=$chart/values-gke.yaml" '--set=broker.gateway.http.parentRefs[0].name=g' >"$rendered"
has 'kind: HTTPRoute' 'kind: GCPBackendPolicy' 'requestPath: /admin/v2/brokers/ready' 'unhealthyThreshold: 6'
check grep -qzP 'DAYBOOK_END_DELAY_MS\s+value: "30000"' "$rendered"
check not grep -F timeouts: "$rendered"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
