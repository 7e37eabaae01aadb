# Publishes the version of a tag such as v1.2.3. CONTRIBUTING.md has the steps.
# A weekly or manual run is a rehearsal: it needs no tag, and publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      full: true

  build:
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 90
    steps:
      # This hook empties apt's cache after every update and install, even while another install needs the packages.
      - run: rm -f /etc/apt/apt.conf.d/docker-clean
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global safe.directory "$PWD"
      - name: Check the tag
        if: github.event_name == 'push'
        run: sh client/package/publish.sh . check_tag
      - name: Check that the Debian packages will name their maintainer
        if: github.event_name == 'push' && vars.DEBEMAIL == ''
        run: echo "set the repository variable DEBEMAIL; see client/package/PUBLISHING.md" && false
      - name: Build the packages
        run: |
          ./run release
          test ! -e build/release/packages/OUTDATED
        env:
          MUSTER_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
          DEBFULLNAME: ${{ vars.DEBFULLNAME }}
          DEBEMAIL: ${{ vars.DEBEMAIL }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: build/release/packages

  gate:
    needs: build
    strategy:
      matrix:
        include:
          - { target: x86_64, runner: ubuntu-24.04, system: bookworm }
          - { target: aarch64, runner: ubuntu-24.04-arm, system: bookworm }
          - { target: alpine, runner: ubuntu-24.04, system: alpine }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: packages
      - name: Install the packages, and run jobs
        run: >-
          docker run --rm --init --volume "$PWD:/src" --workdir /src node:22-${{ matrix.system }}
          sh tests/integration/release/gate.sh packages
      - name: Build the image
        if: matrix.target != 'alpine'
        run: |
          docker build -f compose/Dockerfile --build-arg MUSTER_COMMIT="$GITHUB_SHA" \
            --provenance=false -t muster .
          docker run --rm muster muster --version
          docker save --output packages/image-${{ matrix.target }}.tar muster
      - uses: actions/upload-artifact@v7
        with:
          name: gate-${{ matrix.target }}
          path: |
            packages/passed-*
            packages/image-*

  check:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: packages
          merge-multiple: true
      - name: Check that the packages could be published
        run: MUSTER_IMAGE=unused sh client/package/publish.sh packages check_packages

  publish:
    if: github.event_name == 'push'
    needs: [test, check]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write # the release
      packages: write # the image
      id-token: write # trusted publishing
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: packages
          merge-multiple: true
      - uses: actions/setup-node@v7
        with:
          node-version: 24 # its npm has trusted publishing
          registry-url: https://registry.npmjs.org
      - uses: rubygems/configure-rubygems-credentials@v2.1.0
      - run: pipx install 'twine>=6.1'
      - name: Publish
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          MUSTER_IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" sh client/package/publish.sh packages
        env:
          GH_TOKEN: ${{ github.token }}
