# yaml-language-server: $schema=../../matrix/schema.json
#
# ESMFold2 on the GPU of this machine: 4 cells. It needs transformers 5.17 and about 17 GiB.
#
#   fleetctl dev --agent gpu --submit deploy/examples/esmfold2-gpu.yaml
apiVersion: oomfleet/v1
name: esmfold2-gpu
workload:
  name: esmfold2
axes:
  seq_len: [120, 256]
  batch: [1, 4] # num_diffusion_samples
  chunk_size: 64
