//go:build long

package schedulertest

import (
	"fmt"
	"strings"
	"testing"
)

// testGPU is a node with an RTX 5090 between GPUs that also have room for the job, published as NVIDIA's DRA driver does with --consumable-shares=memory.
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
` + sharedGPU("gpu-0", "NVIDIA L4", 23034) + sharedGPU("gpu-1", "NVIDIA GeForce RTX 5090 Laptop GPU", 24463) + sharedGPU("gpu-2", "Tesla V100-SXM2-32GB", 32768) +
	sharedGPU("gpu-3", "NVIDIA GeForce RTX 5090", 32607) + sharedGPU("gpu-4", "NVIDIA H200", 143771)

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
	startPod(t, m, "deployment/webhook", "for-dra", "--format=dra", "--origin=simulated", "--timeout=25s", "--torch=2.11", "--gpu=RTX 5090")
	m.write(t, "gpu.yaml", testGPU, 0o644)
	m.run(t, "kubectl", "create", "-f", "gpu.yaml")
	m.run(t, "kubectl", "taint", "node", "gpu-node", "node.kubernetes.io/not-ready-")

	printed, err := m.command(t.Context(), t, "fleetctl", "quota", "recommend", "--seq-len=384", "--format=dra", "--gpu=RTX 5090").Output()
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
	if shares != "gpu-0=11832Mi gpu-0=11832Mi " {
		t.Errorf("the claims got %q", shares)
	}
}
