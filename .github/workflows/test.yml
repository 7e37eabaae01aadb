# docs/testing.md says what these jobs skip.
name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # Debian 12, with Node.js 20 and with git, without which the checkout has no history.
      image: node:20-bookworm
      # The tests need a first process that reaps orphans, and the right to make namespaces.
      options: --init --privileged --shm-size=1g
      env:
        LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the tests build the released commits
      # The clone belongs to the runner's user, and git refuses it to root.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: sh tests/integration/sdk/frameworks.sh
      - run: ./run test
      - run: ./run package
      - run: ./run test all
  # These tests share ports and folders with the Docker engine, so they run beside it.
  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: ./run test all -L containers
