//go:build long

package schedulertest

import (
	"fmt"
	"strings"
	"testing"
)

// testGPU is a node with an H200 behind other GPUs that also have room for the job, published as NVIDIA's DRA driver does with --consumable-shares=memory.
// The largest comes first, because Kubernetes 1.34.3 also wants room for each claim on the first GPU.
var testGPU = `apiVersion: v1
kind: Node
metadata: {name: gpu-node}
status:
  capacity: {cpu: 8, memory: 32Gi, pods: 10}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: gpu.nvidia.com}
spec:
  selectors: [{cel: {expression: "device.driver == 'gpu.nvidia.com'"}}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: gpu-node}
spec:
  driver: gpu.nvidia.com
  nodeName: gpu-node
  pool: {name: gpu-node, generation: 1, resourceSliceCount: 1}
  devices:
` + sharedGPU("gpu-0", "NVIDIA GH200 144G HBM3e", 146831) + sharedGPU("gpu-1", "NVIDIA L4", 23034) + sharedGPU("gpu-2", "NVIDIA H200", 71000) +
	sharedGPU("gpu-3", "NVIDIA H200", 143771)

// neighbour leaves room for two jobs on the whole H200.
const neighbour = `apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: neighbour}
spec:
  devices:
    requests:
      - name: gpu
        exactly:
          deviceClassName: gpu.nvidia.com
          selectors: [{cel: {expression: "device.attributes['gpu.nvidia.com'].productName == 'NVIDIA H200'"}}]
          capacity: {requests: {memory: 112000Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: neighbour}
spec:
  resourceClaims: [{name: gpu, resourceClaimName: neighbour}]
  containers: [{name: other, image: other}]
`

func sharedGPU(name, product string, mib int) string {
	return fmt.Sprintf(`    - name: %s
      allowMultipleAllocations: true
      attributes: {productName: {string: %s}}
      capacity:
        memory:
          value: %[3]dMi
          requestPolicy: {default: %[3]dMi, validRange: {min: 1Mi, max: %[3]dMi, step: 1Mi}}
`, name, product, mib)
}

// claimsShareAGPU applies the output of --format dra, and makes three pods from its commented lines.
func claimsShareAGPU(t *testing.T, m *machine) {
	const gate = "--feature-gates=DRAConsumableCapacity=true"
	m.start(t, "kube-scheduler", "--kubeconfig=.kube/config", "--leader-elect=false", "--secure-port=0", gate)
	m.start(t, "kube-controller-manager", "--kubeconfig=.kube/config", "--leader-elect=false", "--secure-port=0", gate,
		"--controllers=resourceclaim-controller")
	startPod(t, m, "deployment/webhook", "for-dra", "--format=dra", "--origin=simulated", "--timeout=25s", "--torch=2.11")
	m.write(t, "gpu.yaml", testGPU, 0o644)
	m.run(t, "kubectl", "create", "-f", "gpu.yaml")
	m.run(t, "kubectl", "taint", "node", "gpu-node", "node.kubernetes.io/not-ready-")
	m.write(t, "neighbour.yaml", neighbour, 0o644)
	m.run(t, "kubectl", "create", "-f", "neighbour.yaml")
	m.await(t, "gpu-node", "kubectl", "get", "pod", "neighbour", "-o=jsonpath={.spec.nodeName}{.status.conditions}")

	const question = "fleetctl quota recommend --origin=simulated --seq-len=384 --format=dra"
	printed, err := m.command(t.Context(), t, strings.Fields(question)...).Output()
	check(t, err)
	m.write(t, "claim.yaml", string(printed), 0o644)
	m.run(t, "kubectl", "apply", "-f", "claim.yaml")
	_, commented, _ := strings.Cut(string(printed), "into your pod:")
	spec := strings.ReplaceAll(commented, "\n# ", "\n") + "      image: fold\n"
	wantCap := fmt.Sprint(podIn(t, "\nmetadata: {}"+spec).Spec.Containers[0].Env)
	contains(t, wantCap, "per_process_memory_fraction")

	// The first pod keeps the printed cap, and the others get theirs from the webhook.
	withoutCap := spec[:strings.Index(spec, "      env:")] + spec[strings.Index(spec, "      resources:"):]
	const asks = `annotations: {oomfleet/workload: esmfold, oomfleet/seq-len: "384"}`
	for i, rest := range []string{"}" + spec, ", " + asks + "}" + withoutCap, ", " + asks + "}" + withoutCap} {
		name := fmt.Sprint("claims-", i)
		m.write(t, name+".yaml", "apiVersion: v1\nkind: Pod\nmetadata: {name: "+name+rest, 0o644)
		m.await(t, "per_process_memory_fraction", append(create(name+".yaml"), "--dry-run=server")...)
		out := m.run(t, create(name+".yaml")...)
		if got := fmt.Sprint(podIn(t, out).Spec.Containers[0].Env); got != wantCap || strings.Contains(out, "Warning") {
			t.Errorf("%s has %s, want %s and no warning:\n%s", name, got, wantCap, out)
		}
		if i < 2 {
			m.await(t, "gpu-node", "kubectl", "get", "pod", name, "-o=jsonpath={.spec.nodeName}")
		}
	}
	m.await(t, "cannot allocate all claims", "kubectl", "get", "pod", "claims-2", "-o=jsonpath={.status.conditions}")
	shares := m.run(t, "kubectl", "get", "resourceclaims",
		"-o=jsonpath={range .items[*].status.allocation.devices.results[*]}{.device}={.consumedCapacity.memory} {end}")
	if shares != "gpu-3=11832Mi gpu-3=11832Mi gpu-3=112000Mi " {
		t.Errorf("the claims got %q", shares)
	}
}
