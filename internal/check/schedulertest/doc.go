// Package schedulertest tests deploy/slurm on a real Slurm, and deploy/kubernetes on a
// real kube-apiserver with etcd, on the loopback interface. GPUs are simulated, and the
// test starts the pods' commands in place of a kubelet.
//
//	.ci/schedulers
//	go test -tags long -v ./internal/check/schedulertest
//
// A nightly test runs a fleet on deploy/nats and MinIO. It needs .ci/services and the tags long,nightly.
package schedulertest
