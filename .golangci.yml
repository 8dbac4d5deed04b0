# scripts/lint runs this and reports only on files that release 5654a0f did not have.
version: "2"
run:
  relative-path-mode: gitroot
  build-tags: [actionkind, install, trivy]
linters:
  default: standard
  enable: [errorlint, misspell, unconvert]
  exclusions:
    presets: [std-error-handling]
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
