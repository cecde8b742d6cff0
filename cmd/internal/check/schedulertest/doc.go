// Package schedulertest tests deploy/slurm on a real Slurm, and deploy/kubernetes on a
// real kube-apiserver with etcd, on the loopback interface. GPUs are simulated, and the
// test starts the pods' commands in place of a kubelet.
//
//	.ci/schedulers
//	go test -tags long -v ./cmd/internal/check/schedulertest
//
// Nightly tests run a fleet on deploy/nats and MinIO, with the alerts of deploy/prometheus, and replace
// its certificates. They need .ci/services and the tags long,nightly. Another has the real Snakemake and Nextflow
// submit jobs, and also needs .ci/workflow-tools.
package schedulertest
