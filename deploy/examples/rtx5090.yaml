# yaml-language-server: $schema=../../matrix/schema.json
#
# ESMFold on an RTX 5090, over all four axes: 14 cells. With such a card:
#
#   fleetctl dev --agent gpu --submit rtx5090 --data-dir results --stay
#
# Without one, on a virtual card; this needs a C compiler and a CUDA build of torch:
#
#   fleetctl dev --agent virtual --gpu "RTX 5090" --submit rtx5090 --data-dir results --stay
#
# Then `fleetctl coefficients get` pulls the formulas, in a second terminal.
# Length 880 is meant to fail, so the exit code is 3. Length 844 leaves only about 400 MiB
# of the card, so it fails too beside a desktop or under WSL2, and says so.
apiVersion: oomfleet/v1
name: rtx5090
workload:
  name: esmfold
  params: {stem: bfloat16} # as after model.esm.half(); a plain load is float32
target:
  gpu: NVIDIA GeForce RTX 5090
axes:
  seq_len: [256, 384]
  batch: [1, 2]
  driver: [installed]
  env:
    - {}
    # Two sets of variables that are often recommended for this card.
    - {PYTORCH_CUDA_ALLOC_CONF: "max_split_size_mb:128", CUBLAS_WORKSPACE_CONFIG: ":4096:8"}
    - {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True,max_split_size_mb:128", CUBLAS_WORKSPACE_CONFIG: ":4096:8"}
include:
  # One length that nearly fills the card, and one that is too long for it.
  - {seq_len: [844, 880], batch: 1, env: {}}
search: {strategy: predict, certify: edges}
