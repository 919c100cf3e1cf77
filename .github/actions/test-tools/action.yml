name: test tools
description: Provides what ./dev needs for the integration tests, and the caches of the compiler and the tools.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v5
      with:
        go-version: '1.27'
        cache: false
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/ccache
          ~/.cache/hansa
        key: ${{ github.workflow }}-${{ strategy.job-index }}-${{ github.sha }}
        restore-keys: ${{ github.workflow }}-${{ strategy.job-index }}-
