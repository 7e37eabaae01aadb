# Runs `.ci/run` for each change, and `.ci/run all` every night, on request and for a release.
name: test
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      full:
        type: boolean
        required: true
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      SUITE: ${{ (inputs.full || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'all' || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the tests build the released commits
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      # The image is Debian 12 with Node.js 20. The tests need a first process that reaps orphans, and the right to make
      # namespaces. They share ports and folders with a Docker engine, so the full run starts its own, which rules out
      # a job container: that would get the runner's engine.
      # The hook docker-clean empties apt's cache after every update and install, even while another install needs the packages.
      - run: |
          docker run --init --privileged --cgroupns=host --shm-size=1g --env LANG=C.UTF-8 \
            --volume /var/lib/docker --volume "$PWD:/muster" --workdir /muster \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro" \
            node:20-bookworm sh -c "rm -f /etc/apt/apt.conf.d/docker-clean &&
              git config --system --add safe.directory /muster && .ci/run $SUITE"
