# The acceptance rows of the Helm chart on kind, with the official base images.
name: kubernetes
on:
  push: { branches: [main] }
  pull_request:
    paths: [deploy/**, packages/**, test/kubernetes/**, .github/workflows/kubernetes.yaml]
permissions: { contents: read }
jobs:
  rows:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: azure/setup-helm@v5
        with: { version: v3.19.0 }
      - run: sudo cp "$(command -v helm)" /usr/local/bin/helm3
      - uses: azure/setup-helm@v5
        with: { version: v4.2.4 }
      - uses: helm/kind-action@v1
        with: { cluster_name: kind }
      - run: npm ci && npm run build
      - run: docker build -f deploy/Dockerfile -t daybook:0.8.0 . && kind load docker-image daybook:0.8.0
      - run: |
          for release in 0.3.0 latest; do
            commit=$(node test/compatibility/print-commit.ts "$release")
            git archive "$commit" | docker build -f deploy/Dockerfile -t "daybook:commit-$commit" -
            kind load docker-image "daybook:commit-$commit"
          done
      - run: test/kubernetes/check-chart.sh kind-kind
      - run: test/kubernetes/run.sh --context kind-kind
