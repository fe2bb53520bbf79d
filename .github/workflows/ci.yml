# Runs steps of .ci/run for the other workflows. They need Debian, and root for mounts and pods.
name: ci

on:
  workflow_call:
    inputs:
      step:
        description: The step of .ci/run after setup. Empty runs all of CI.
        type: string
        default: ""
      seed:
        description: KAAS_SEED. Empty derives it from the sources.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.step == 'nightly' && 300 || 150 }}
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # make compat and make bench-check build released commits
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: | # conda-forge has no Maven 3.10
          micromamba create -y -p /opt/languages -c conda-forge python=3.15 nodejs=26 openjdk=25 maven
          echo /opt/languages/bin >>"$GITHUB_PATH"
      - run: .ci/run ${STEP:+setup "$STEP"}
        env:
          STEP: ${{ inputs.step }}
          KAAS_SEED: ${{ inputs.seed }}
