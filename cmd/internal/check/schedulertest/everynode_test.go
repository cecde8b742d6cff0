//go:build long

package schedulertest

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// operatorsNode is a node with two cards, with what the GPU Operator and its DRA driver add to a cluster. Another node
// gives its cards to virtual machines.
const operatorsNode = `apiVersion: v1
kind: Node
metadata:
  name: two-cards
  labels: {nvidia.com/gpu.deploy.device-plugin: "true"}
spec:
  taints: [{key: nvidia.com/gpu, effect: NoSchedule}]
status:
  capacity: {cpu: 8, memory: 32Gi, pods: 10, nvidia.com/gpu: 2}
---
apiVersion: v1
kind: Node
metadata:
  name: virtual-machines
  labels: {nvidia.com/gpu.deploy.client: "true", nvidia.com/gpu.deploy.vfio-manager: "true"}
status:
  capacity: {cpu: 8, memory: 32Gi, pods: 10}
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
    - {name: gpu-0, attributes: {productName: {string: NVIDIA L4}}, capacity: {memory: {value: 23034Mi}}}
    - {name: gpu-1, attributes: {productName: {string: NVIDIA L4}}, capacity: {memory: {value: 23034Mi}}}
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
	flags := []string{"--kubeconfig=.kube/config", "--leader-elect=false", "--secure-port=0", draGates}
	m.start(t, append([]string{"kube-scheduler"}, flags...)...)
	const controllers = "--controllers=daemonset,resourceclaim-controller"
	m.start(t, append([]string{"kube-controller-manager", controllers}, flags...)...)
	m.write(t, "node.yaml", operatorsNode, 0o644)
	m.write(t, "production.yaml", productionPod, 0o644)
	m.run(t, "kubectl", "apply", "-f", "node.yaml")
	m.run(t, "kubectl", "taint", "node", "two-cards", "virtual-machines", "node.kubernetes.io/not-ready-")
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
		isMisplaced := strings.Contains(pod, "virtual-machines")
		if !strings.Contains(pod, c.has) || strings.Contains(pod, c.lacks) || isMisplaced {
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
	t.Run("beside a job's share", func(t *testing.T) { agentsRunBesideAShare(t, m) })
	t.Run("beside a tainted card", func(t *testing.T) {
		const taint = "      taints: [{key: gpu.nvidia.com/xid, value: '79', effect: NoSchedule}]\n"
		addDRANode(t, m, "tainted", taint)
		agentsGetBothCards(t, m, "tainted")
	})
	startPod(t, m, "daemonset/node-agent", "node-agent", "--sim", "--metrics-addr=127.0.0.1:0")
	contains(t, m.await(t, "node-of-node-agent", "fleetctl", "agents", "list", "--json"), `"meant_to_run": true`)
}

// addDRANode adds a node with two cards that claims may share. The second has some further lines.
func addDRANode(t *testing.T, m *machine, name, ofSecondCard string) {
	const form = `apiVersion: v1
kind: Node
metadata:
  name: %[1]s
  labels: {kubernetes.io/hostname: %[1]s}
status:
  capacity: {cpu: 8, memory: 32Gi, pods: 10}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: %[1]s}
spec:
  driver: gpu.nvidia.com
  nodeName: %[1]s
  pool: {name: %[1]s, generation: 1, resourceSliceCount: 1}
  devices:
`
	cards := sharedGPU("gpu-0", "NVIDIA L4", 23034) + sharedGPU("gpu-1", "NVIDIA L4", 23034) + ofSecondCard
	m.write(t, name+".yaml", fmt.Sprintf(form, name)+cards, 0o644)
	m.run(t, "kubectl", "create", "-f", name+".yaml")
	m.run(t, "kubectl", "taint", "node", name, "node.kubernetes.io/not-ready-")
}

// agentsGetBothCards labels a node as the GPU Operator does, and waits for the scheduler to place the agents' pod.
func agentsGetBothCards(t *testing.T, m *machine, node string) {
	m.run(t, "kubectl", "label", "node", node, "nvidia.com/gpu.deploy.dra-validator=true")
	m.await(t, "node-agent", "kubectl", "-n", "oomfleet", "get", "pods", "--field-selector=spec.nodeName="+node)
	cards := m.run(t, "kubectl", "-n", "oomfleet", "get", "resourceclaims",
		"-o=jsonpath={range .items[*].status.allocation.devices.results[*]}{.pool}/{.device} {end}")
	contains(t, cards, node+"/gpu-0", node+"/gpu-1")
}

func agentsRunBesideAShare(t *testing.T, m *machine) {
	const job = `apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: %[1]s}
spec:
  devices:
    requests: [{name: gpu, exactly: {deviceClassName: gpu.nvidia.com, capacity: {requests: {memory: %[2]dMi}}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  nodeSelector: {kubernetes.io/hostname: shared}
  resourceClaims: [{name: gpu, resourceClaimName: %[1]s}]
  containers: [{name: job, image: job}]
`
	placeJob := func(name string, mib int) {
		m.write(t, name+".yaml", fmt.Sprintf(job, name, mib), 0o644)
		m.run(t, "kubectl", "create", "-f", name+".yaml")
		m.await(t, "shared", "kubectl", "get", "pod", name, "-o=jsonpath={.spec.nodeName}")
	}
	addDRANode(t, m, "shared", "")
	placeJob("first-share", 11832)
	agentsGetBothCards(t, m, "shared")
	placeJob("rest-of-the-card", 23034-11832) // the agents' claim takes nothing away
}
