# yaml-language-server: $schema=../../matrix/schema.json
#
# The experiments of the article that docs/measured/article.md answers: 12 cells.
#
#   fleetctl dev --agent gpu --submit article --data-dir results --stay
#
# Without a card of 32 GiB or more, use --agent virtual --gpu "RTX 5090".
apiVersion: oomfleet/v1
name: article
workload:
  name: esmfold
  # We do not have the article's model. This one is about as large, and has random weights.
  params: {model: esmfold_8b, stem: bfloat16}
target:
  gpu: installed
axes:
  seq_len: [128, 256, 384, 512]
include:
  - {seq_len: 384, batch: 4}
  # Each of its settings alone and in every combination, at the length that it tried them.
  - seq_len: 384
    env:
      - PYTORCH_CUDA_ALLOC_CONF:
          - "max_split_size_mb:128"
          - "expandable_segments:True"
          - "expandable_segments:True,max_split_size_mb:128"
        CUBLAS_WORKSPACE_CONFIG: [null, ":4096:8"]
      - CUBLAS_WORKSPACE_CONFIG: ":4096:8"
