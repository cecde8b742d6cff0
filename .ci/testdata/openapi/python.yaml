post_hooks: []  # the code is only run, so it need not be formatted
content_type_overrides:
  application/gzip: application/octet-stream
  application/vnd.apache.parquet: application/octet-stream
