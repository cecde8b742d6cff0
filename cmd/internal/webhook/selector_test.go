package webhook

import (
	"fmt"
	"strings"
	"testing"
)

func selector(labels string) string { return `"nodeSelector": {` + labels + `}` }

// affinity takes the expressions of each term.
func affinity(terms ...string) string {
	const form = `"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
		{"nodeSelectorTerms": [{"matchExpressions": [%s]}]}}}`
	return fmt.Sprintf(form, strings.Join(terms, `]}, {"matchExpressions": [`))
}

func expression(key, operator, values string) string {
	return fmt.Sprintf(`{"key": %q, "operator": %q, "values": [%s]}`, key, operator, values)
}

func TestPodIsAskedForTheCardsThatItSelects(t *testing.T) {
	const unclear = "left alone"
	l4 := expression(productLabel, "In", `"NVIDIA-L4"`)
	byName := expression("metadata.name", "In", `"l40s-1"`)
	inZone := expression("zone", "In", `"a"`)
	for _, c := range []struct{ placement, named, want string }{
		{selector(`"nvidia.com/gpu.product": "Tesla-T4-SHARED"`), "", "Tesla-T4-SHARED"},
		{selector(`"nvidia.com/gpu.product": "NVIDIA-L4"`), "H200", "NVIDIA-L4"},
		{selector(`"nvidia.com/gpu.product": "NVIDIA-L4"`), "L4", "L4"},
		{selector(`"cloud.google.com/gke-accelerator": "nvidia-h100-mega-80gb"`), "", "nvidia-h100-80gb"},
		{selector(`"` + gkeLabel + `": "nvidia-tesla-a100", "` + gkeSliceLabel + `": "3g.20gb"`), "", "3g.20gb"},
		{selector(`"k8s.amazonaws.com/accelerator": "nvidia-tesla-t4"`), "", "nvidia-tesla-t4"},
		{selector(`"karpenter.k8s.aws/instance-gpu-name": "a100"`), "", "A100|A100 80GB"},
		{selector(`"karpenter.azure.com/sku-gpu-name": "T4"`), "", "T4"},
		{selector(`"karpenter.azure.com/sku-gpu-name": "A10"`), "", unclear},
		{selector(`"karpenter.azure.com/sku-gpu-name": "A10"`), "A10", "A10"},
		{selector(`"karpenter.azure.com/sku-gpu-name": "A10", "` + productLabel + `": "A10-4Q"`), "", "A10-4Q"},
		{affinity(expression("karpenter.azure.com/sku-gpu-name", "In", `"T4", "a10"`)), "", unclear},
		{selector(`"node.kubernetes.io/instance-type": "g6e.2xlarge"`), "", "L40S"},
		{selector(`"node.kubernetes.io/instance-type": "a2-ultragpu-1g"`), "", "A100 80GB"},
		{selector(`"node.kubernetes.io/instance-type": "Standard_NC4as_T4_v3"`), "", "T4"},
		{selector(`"gputype": "gtx1080ti"`), "", "gtx1080ti"},
		{selector(`"nvidia.com/gpu.present": "true", "accelerator": "nvidia", "pool": "gpu-01"`), "", ""},
		{selector(`"node.kubernetes.io/instance-type": "new.large"`), "", unclear},
		{selector(`"node.kubernetes.io/instance-type": "new.large"`), "L4", "L4"},
		{selector(`"pool": "l40s-spot"`), "", unclear},
		{selector(`"gpu": "z900"`), "", unclear},
		{selector(`"gpu-type": "small"`), "", unclear},
		{selector(`"accelerator": "ampere"`), "", unclear},
		{selector(`"example.com/rtx4090": "true"`), "", unclear},
		{selector(`"agentpool": "nc24adsa100"`), "", unclear},
		{selector(`"eks.amazonaws.com/nodegroup": "g5-2xlarge"`), "", unclear},
		{selector(`"karpenter.k8s.aws/instance-category": "g"`), "", unclear},
		{selector(`"instance-gpu-name": "l4", "instance-family": "g6f"`), "", unclear},
		{selector(`"instance-type": "p5.48xlarge", "nvidia.com/mig.config": "all-2g.20gb"`), "", unclear},
		{selector(`"instance-type": "p5.48xlarge", "nvidia.com/mig.config": "all-disabled"`), "", "H100 SXM"},
		{selector(`"kubernetes.io/hostname": "host4", "kubernetes.io/arch": "amd64", "gpu": "1"`), "", ""},
		{selector(`"topology.kubernetes.io/zone": "us-east4-a"`), "", ""},
		{affinity(expression("example.com/a100", "Exists", "")), "", unclear},
		{strings.Replace(affinity(byName), "Expressions", "Fields", 1), "", unclear},
		{`"nodeName": "rtx5090-3"`, "", unclear},
		{affinity(l4+","+inZone, expression(productLabel, "In", `"A10", "NVIDIA-L4"`)), "", "NVIDIA-L4|A10"},
		{affinity(inZone) + "," + selector(`"nvidia.com/gpu.product": "A10"`), "", "A10"},
		{affinity(expression(productLabel, "Exists", "")), "", ""},
		{affinity(l4, inZone), "", unclear},
		{affinity(expression(productLabel, "NotIn", `"NVIDIA-H200"`)), "", unclear},
		{affinity(expression("nvidia.com/gpu.memory", "Gt", `"20000"`)), "", unclear},
		{strings.Replace(affinity(l4), "required", "other", 1), "", ""},
	} {
		body := reviewOf(asking+`, "oomfleet/gpu": "`+c.named+`"`, plain)
		out, asked := post(t, strings.Replace(body, `"spec": {`, `"spec": {`+c.placement+",", 1))
		got := strings.Join(append([]string{asked.GPU}, asked.OtherGPUs...), "|")
		if len(out.Warnings) > 0 && !strings.Contains(string(out.Patch), "/spec") {
			got = unclear
		}
		if got != c.want {
			t.Errorf("%s with oomfleet/gpu %q: got %q %q, want %q", c.placement, c.named, got, out.Warnings, c.want)
		}
	}
}
