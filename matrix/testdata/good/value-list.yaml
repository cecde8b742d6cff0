apiVersion: oomfleet/v1
name: broken
workload: {name: esmfold}
target: {gpu: NVIDIA H200}
axes:
  seq_len: 128
  env:
    - CUBLAS_WORKSPACE_CONFIG: [":4096:8", ":16:8"]
    - FOO: [a, b]
