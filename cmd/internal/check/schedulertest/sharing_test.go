//go:build long

package schedulertest

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/recorder"
)

// mockHAMi has one rule of HAMi 2.7: a container without gpumem gets all cores of its GPU.
func mockHAMi(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Request struct {
			UID    string
			Object pod
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out := map[string]any{"uid": in.Request.UID, "allowed": true}
	if in.Request.Object.Spec.Containers[1].Resources.Limits["nvidia.com/gpumem"] == "" {
		out["patchType"], out["patch"] = "JSONPatch", []byte(`[{"op": "add", "path": "/spec/containers/1/resources/limits/nvidia.com~1gpucores", "value": "100"}]`)
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(map[string]any{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": out})
}

func hamiShares(t *testing.T, m *machine) {
	hami := httptest.NewTLSServer(http.HandlerFunc(mockHAMi))
	defer hami.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hami.Certificate().Raw})
	m.write(t, "hami.yaml", fmt.Sprintf(`apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: hami-webhook}
webhooks:
  - {name: vgpu.hami.example, admissionReviewVersions: [v1], sideEffects: None, failurePolicy: Ignore, clientConfig: {url: %q, caBundle: %q},
     rules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]}
`, hami.URL, base64.StdEncoding.EncodeToString(authority)), 0o644)
	m.run(t, "kubectl", "apply", "-f", "hami.yaml")
	m.await(t, "gpucores", create("pod.yaml")...)
	startPod(t, m, "deployment/webhook", "beside-hami", "--format=hami", "--origin=simulated", "--timeout=25s")
	if out := m.await(t, "nvidia.com/gpumem", create("pod.yaml")...); strings.Contains(out, "gpucores") {
		t.Errorf("the pod takes a whole GPU:\n%s", out)
	}
}

func kaiShares(t *testing.T, m *machine) {
	startPod(t, m, "deployment/webhook", "for-kai", "--format=kai", "--origin=simulated", "--timeout=25s")
	m.write(t, "kai.yaml", strings.Replace(askingPod, "  containers:\n    - {name: proxy, image: proxy}\n", "  schedulerName: kai-scheduler\n  containers:\n", 1)+
		"      env: [{name: PYTHONPATH}]\n", 0o644)
	out := m.await(t, "oomfleet/quota-bytes", create("kai.yaml")...)
	contains(t, out, `gpu-memory: "11960"`) // the reserve of 11832 MiB, as a share of nvidia-smi's total
	contains(t, out, "downwardAPI:", "mountPath: /oomfleet-cap\n", "value: /oomfleet-cap\n", "name: "+recorder.EnvCap)
	if podIn(t, out).Metadata.Annotations["oomfleet/cap-hook"] != recorder.CapHook() || strings.Contains(out, "nvidia.com/gpu") {
		t.Error(out)
	}
}
