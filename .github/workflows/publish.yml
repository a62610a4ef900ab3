name: Publish

on:
  push:
    tags: ['v*']

permissions:
  contents: read
  # npm trusts this workflow's identity, so no token is stored.
  id-token: write

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Check that the tag names the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node --print "require('./package.json').version")"
      - run: npm ci
      - run: npm test
      - run: npm run test:system -- package --lint
      # Trusted publishing adds the provenance by itself.
      # The first version is published by hand, and gets its tag afterwards.
      - run: npm view "nestjs-gwyh@${GITHUB_REF_NAME#v}" version | grep --quiet . || npm publish --access public
