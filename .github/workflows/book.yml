# Builds the live book with one page of the viewer, and publishes it on GitHub Pages.
# Untested: actionlint accepts this file, but it has never run on GitHub.
name: book
on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: pages

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
      - run: cargo install mdbook --version 0.5.4 --locked
      # Only the published book has the live page, so only it gets the link.
      - name: Link to the live page
        run: |
          sed -i 's|^<!-- live page -->$|[Try the viewer](live/figure-8.html) on figure 8 of the Raft paper.|' docs/src/viewer.md
          grep -q live/figure-8.html docs/src/viewer.md
      - run: rustup target add wasm32-unknown-unknown
      - run: cargo grade book --no-open
        env:
          # The page for a wrong address finds its styles here, and the preview of a link its image.
          MDBOOK_OUTPUT__HTML__SITE_URL: https://${{ github.repository_owner }}.github.io/${{ github.event.repository.name }}/
      - name: Record the live page
        run: >
          cargo grade view stage2ab::figures::figure_8_an_old_entry_on_a_majority_is_not_committed
          --seed 1 --bug 2AB-01 --no-open --out docs/book/live/figure-8.html
      - uses: actions/upload-pages-artifact@v5
        with:
          path: docs/book

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.pages.outputs.page_url }}
    steps:
      - id: pages
        uses: actions/deploy-pages@v5
