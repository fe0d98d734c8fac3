# Builds the files and images of a tagged release as workflow artifacts. It publishes nothing: see docs/releasing.md.
name: release
on:
  push: { tags: ["v*"] }
permissions: { contents: read }
defaults:
  run: { shell: bash }
jobs:
  files:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: azure/setup-helm@v5
        with: { version: v4.2.4 }
      - run: npm run release -- --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with: { name: files, path: release, if-no-files-found: error }
  image:
    needs: files
    # Native runners, because the build runs the server once to record V8's code cache for that processor.
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env: { ARCH: "${{ matrix.arch }}" }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - name: Build, check and save the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f deploy/Dockerfile --platform "linux/$ARCH" -t "daybook:$version" \
            --label "org.opencontainers.image.revision=$(git rev-parse HEAD)" .
          test "$(docker run --rm "daybook:$version" --version)" = "$version"
          mkdir release && cd release
          file=daybook-image-$version-$ARCH.tar.gz
          docker save "daybook:$version" | gzip >"$file"
          sha256sum "$file" >"$file.sha256"
      - uses: actions/upload-artifact@v7
        with: { name: "image-${{ matrix.arch }}", path: release, compression-level: 0, if-no-files-found: error }
