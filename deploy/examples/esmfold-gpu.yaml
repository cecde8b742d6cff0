# yaml-language-server: $schema=../../matrix/schema.json
#
# ESMFold on the GPU of this machine, whatever it is: 14 cells, some minutes.
#
#   fleetctl dev --agent gpu --submit esmfold-gpu --data-dir results --stay
#
# The card needs about 16 GiB. Weights are random: memory does not depend on their
# values, so nothing is downloaded. On a smaller card the larger cells fail with a
# reason and the rest stand.
apiVersion: oomfleet/v1
name: esmfold-gpu
workload:
  name: esmfold
  params: {stem: bfloat16} # as after model.esm.half(); a plain load is float32
target:
  gpu: installed
axes:
  seq_len: [128, 256, 384]
  batch: [1, 2]
  chunk_size: [0]
  driver: [installed]
include:
  # Chunks of 64: the memory of long sequences, at the price of time.
  - {seq_len: [256, 384], batch: 2, chunk_size: 64}
  - {seq_len: [384, 512], batch: 1, chunk_size: 64}
  # The same programs with segments that grow in place.
  - seq_len: 384
    batch: 1
    chunk_size: [0, 64]
    env: {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}
  - seq_len: 256
    batch: 2
    env: {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}
  - seq_len: 512
    batch: 1
    chunk_size: 64
    env: {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}
search: {strategy: predict, certify: edges}
