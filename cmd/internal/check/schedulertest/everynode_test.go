//go:build long

package schedulertest

import (
	"os"
	"strings"
	"testing"
)

// operatorsNode is a node with two cards, with what the GPU Operator and its DRA driver add to a cluster.
const operatorsNode = `apiVersion: v1
kind: Node
metadata: {name: two-cards}
spec:
  taints: [{key: nvidia.com/gpu, effect: NoSchedule}]
status:
  capacity: {cpu: 8, memory: 32Gi, pods: 10, nvidia.com/gpu: 2}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: nvidia}
handler: nvidia
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: gpu.nvidia.com}
spec:
  selectors: [{cel: {expression: "device.driver == 'gpu.nvidia.com'"}}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: two-cards}
spec:
  driver: gpu.nvidia.com
  nodeName: two-cards
  pool: {name: two-cards, generation: 1, resourceSliceCount: 1}
  devices:
    - {name: gpu-0, attributes: {productName: {string: NVIDIA L4}}}
    - {name: gpu-1, attributes: {productName: {string: NVIDIA L4}}}
`

// productionPod wants both cards, from the device plugin and through a claim.
const productionPod = `apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: production}
spec:
  devices:
    requests: [{name: gpus, exactly: {deviceClassName: gpu.nvidia.com, count: 2}}]
---
apiVersion: v1
kind: Pod
metadata: {name: production}
spec:
  tolerations: [{key: nvidia.com/gpu, operator: Exists}]
  resourceClaims: [{name: gpus, resourceClaimName: production}]
  containers: [{name: job, image: job, resources: {limits: {nvidia.com/gpu: 2}}}]
`

// agentsRunOnEveryNode applies each component, with Kubernetes' own controllers and scheduler.
func agentsRunOnEveryNode(t *testing.T, m *machine) {
	flags := []string{"--kubeconfig=.kube/config", "--leader-elect=false", "--secure-port=0",
		"--feature-gates=DRAConsumableCapacity=true"}
	m.start(t, append([]string{"kube-scheduler"}, flags...)...)
	const controllers = "--controllers=daemonset,resourceclaim-controller"
	m.start(t, append([]string{"kube-controller-manager", controllers}, flags...)...)
	m.write(t, "node.yaml", operatorsNode, 0o644)
	m.write(t, "production.yaml", productionPod, 0o644)
	m.run(t, "kubectl", "apply", "-f", "node.yaml")
	m.run(t, "kubectl", "taint", "node", "two-cards", "node.kubernetes.io/not-ready-")
	kustomization := m.read("kustomization.yaml")
	const pods = "kubectl -n oomfleet get pods -l app.kubernetes.io/name=oomfleet-node-agent "
	for _, c := range []struct{ component, label, has, lacks string }{
		{"every-node", "client", "runtimeClassName: nvidia", "nvidia.com/gpu: \"1\""},
		{"every-node-nri", "client", "container.agent: management.nvidia.com/gpu=all", "runtimeClassName"},
		{"every-node-dra", "dra-validator", "resourceClaimTemplateName: all-cards", "NVIDIA_VISIBLE_DEVICES"},
	} {
		check(t, os.CopyFS(m.at(c.component), os.DirFS("../../../../deploy/kubernetes/"+c.component)))
		m.write(t, "kustomization.yaml", kustomization+"components: ["+c.component+"]\n", 0o644)
		if out := m.run(t, "kubectl", "apply", "-k", "."); strings.Contains(out, "PodSecurity") {
			t.Error(out)
		}
		if replicas := get[int](t, m, "deployment/agent", ".spec.replicas"); replicas != 0 {
			t.Errorf("%s leaves %d agents that hold a card", c.component, replicas)
		}
		label := []string{"kubectl", "label", "--overwrite", "node", "two-cards"}
		m.run(t, append(label, "nvidia.com/gpu.deploy."+c.label+"=true")...)
		pod := m.await(t, "nodeName: two-cards", strings.Fields(pods+"-o yaml")...)
		if !strings.Contains(pod, c.has) || strings.Contains(pod, c.lacks) {
			t.Errorf("%+v:\n%s", c, pod)
		}
		if c.component == "every-node-dra" {
			m.run(t, "kubectl", "create", "-f", "production.yaml")
			m.await(t, "two-cards", "kubectl", "get", "pod", "production", "-o=jsonpath={.spec.nodeName}{.status}")
		}

		// This is how the GPU Operator begins a driver upgrade. No kubelet is here to finish the deletion.
		m.run(t, append(label, "nvidia.com/gpu.deploy."+c.label+"=paused-for-driver-upgrade")...)
		m.await(t, "deletionTimestamp", strings.Fields(pods+"-o yaml")...)
		m.run(t, strings.Fields(strings.Replace(pods, "get", "delete", 1)+"--force")...)
	}
	startPod(t, m, "daemonset/node-agent", "node-agent", "--sim", "--metrics-addr=127.0.0.1:0")
	contains(t, m.await(t, "node-of-node-agent", "fleetctl", "agents", "list", "--json"), `"meant_to_run": true`)
}
