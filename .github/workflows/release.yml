# Builds a draft release from a tag such as v1.2.3. actionlint checks this file, but it has not run on GitHub yet.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: golang:1.27-bookworm # the image's shells come from Debian's packages

    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Let Git read the checkout, which another user owns
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - run: make release

      - name: Check that the tag names the program's version
        run: ls "dist/klamm-${GITHUB_REF_NAME#v}-linux-amd64.tar.gz"

      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist

  # Only this job may write, and it runs no code from the repository.
  publish:
    needs: [check, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write

    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist

      - run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --notes 'See CHANGELOG.md.'
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
