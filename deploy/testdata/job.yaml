apiVersion: oomfleet/v1
name: job
workload: {command: job}
target: {gpu: RTX 4090}
axes: {seq_len: [128], driver: installed}
search: {checks: 0}
