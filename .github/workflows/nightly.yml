name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    uses: ./.github/workflows/ci.yml
    with:
      step: nightly
      seed: random # new cases each night, even if the sources have not changed
