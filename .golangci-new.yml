# The rules for Go code that is new or changed since the last release. The rules for all Go code are in .golangci.yml.
# For an exception, end the line with `//nolint:LINTER // the reason`.
version: "2"

run:
  build-tags: [long, nightly, gpu]
  allow-parallel-runners: true

issues:
  new-from-rev: 2cbe8a32 # 0.15.0
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false

linters:
  default: none
  enable: [errcheck, gocognit, ineffassign, lll]

  settings:
    errcheck:
      exclude-functions:
        # cli.CheckedWriter notices when a command's output is lost. Do check a write to a file.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.ReadCloser).Close # such as the body of a response

    gocognit: {min-complexity: 20}

    lll: {line-length: 120, tab-width: 4}

  exclusions:
    rules:
      # Go has no way to break a struct tag.
      - {linters: [lll], source: '`.*\bdoc:"'}
