# Every stage of .ci/run as a job of its own.
name: test
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "stages=$(.ci/run --list | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"
  stage:
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    steps:
      # The compatibility tests build earlier releases from the history.
      - uses: actions/checkout@v7
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26, cache: npm }
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: "25" }
      - uses: actions/setup-go@v7
        with: { go-version: "1.27" }
      - uses: actions/setup-python@v7
        with: { python-version-file: .python-version }
      - uses: mamba-org/setup-micromamba@v3
        with: { init-shell: none }
      # Tests mount file systems and create network namespaces, which needs root.
      - run: |
          sudo git config --system safe.directory "$PWD"
          sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" .ci/run "$STAGE"
        env: { STAGE: "${{ matrix.stage }}" }
