# Run as it is, and with --set workload.params.stem=float32.
apiVersion: oomfleet/v1
name: loading
workload: {name: esmfold, params: {stem: float16, convert: gpu, recycles: 3}}
axes: {seq_len: 257, chunk_size: 128}
