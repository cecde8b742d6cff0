package jobspec

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// TestFormsAreNotInjected: whatever a coordinator says, a line of a form is a
// comment, one of its own, or a value within quotes.
func TestFormsAreNotInjected(t *testing.T) {
	const evil = "2.9.0\ntouch /tmp/owned #\r\u2028"
	for _, format := range Formats() {
		r := recommendation(func(r *result) {
			r.Torch, r.Driver, r.GPU, r.Workload = evil, evil, evil, evil
			r.Reserve = r.Quota
			r.Basis, r.Origin = "boundary"+evil, "measured"+evil
			if slices.Contains([]string{HAMi, MPS, Dmem, ECS}, format) {
				r.QuotaKind = proto.QuotaProcess
			}
		})
		text, err := form(t, format, r, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' || r == '\u2028' }) {
			if strings.HasPrefix(strings.TrimSpace(line), "touch") {
				t.Errorf("%s:\n%s", format, text)
			}
		}
		if format == Env && !strings.Contains(text, `# torch 2.9.0\ntouch`) {
			t.Errorf("%s", text)
		}
	}
}

// TestFormsOfNoQuota: an answer of an older coordinator that is none, and a card
// smaller than a quota, are refused by every form.
func TestFormsOfNoQuota(t *testing.T) {
	for _, format := range Formats() {
		for _, quota := range []proto.Bytes{0, -proto.MiB, 1 << 61} {
			r := recommendation(func(r *result) { r.QuotaKind, r.Quota = proto.QuotaProcess, quota })
			if text, err := form(t, format, r, Options{Shards: MaxShards}); err == nil || text != "" {
				t.Errorf("%s of %d: %s", format, int64(quota), text)
			}
		}
	}
	if _, err := form(t, MPS, recommendation(), Options{}); err == nil || !strings.Contains(err.Error(), "an allocator quota cannot be used") {
		t.Errorf("%v", err)
	}
}

// TestReplicasThatThePluginTakes: its configuration is refused with one replica,
// and its daemon with more than 48.
func TestReplicasThatThePluginTakes(t *testing.T) {
	for quota, want := range map[proto.Bytes]string{2 * proto.GiB: "replicas: 48\n", 60 * proto.GiB: "replicas: 2\n", 100 * proto.GiB: "more than half of the card"} {
		text, err := form(t, MPS, recommendation(func(r *result) { r.QuotaKind, r.Quota = proto.QuotaProcess, quota }), Options{})
		if err != nil {
			text = err.Error()
		}
		if !strings.Contains(text, want) {
			t.Errorf("%s: %s", quota, text)
		}
	}
}

// TestVariablesThatTorchReads: no empty item in a list of settings, which torch
// refuses, and no name that the version does not know.
func TestVariablesThatTorchReads(t *testing.T) {
	for name, c := range map[string]struct {
		torch, env, value string
		want, not         string
	}{
		"a comma at the end":     {"2.11.0", "PYTORCH_CUDA_ALLOC_CONF", "expandable_segments:True, ", "=expandable_segments:True,per_process", ",,"},
		"the new name, too soon": {"2.9.1", "PYTORCH_ALLOC_CONF", "expandable_segments:True", "torch 2.9.1 does not read PYTORCH_ALLOC_CONF", "export PYTORCH"},
		"the old name":           {"2.9.1", "PYTORCH_CUDA_ALLOC_CONF", "expandable_segments:True", "export PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True\n", "per_process_memory_fraction:"},
	} {
		for _, format := range []string{Env, Slurm} {
			text, err := form(t, format, recommendation(func(r *result) { r.Torch, r.Env = c.torch, map[string]string{c.env: c.value} }), Options{})
			if err != nil || !strings.Contains(text, c.want) || strings.Contains(text, c.not) {
				t.Errorf("%s, %s: %v\n%s", name, format, err, text)
			}
		}
	}
}

// TestUntriedForms: they say that they are, and hold the whole quota.
func TestUntriedForms(t *testing.T) {
	r := recommendation(func(r *result) {
		r.QuotaKind, r.Quota, r.Env = proto.QuotaProcess, 11719*proto.MiB+1, map[string]string{"A": `"b"`, "C": "d"}
	})
	text, err := form(t, Dmem, r, Options{})
	if err != nil || !strings.Contains(text, "UNTRIED") || !strings.Contains(text, `echo "$region 12288262145" > "$cgroup/dmem.max"`) {
		t.Errorf("%v\n%s", err, text)
	}
	text, err = form(t, ECS, r, Options{})
	var task struct {
		ContainerDefinitions []struct {
			DockerLabels         map[string]string
			Environment          []struct{ Name, Value string }
			ResourceRequirements []struct {
				Type            string
				SharingStrategy struct{ NvidiaMps struct{ Memory int } }
			}
		}
	}
	if err != nil || json.Unmarshal([]byte(text), &task) != nil || len(task.ContainerDefinitions) != 1 {
		t.Fatalf("%v\n%s", err, text)
	}
	c := task.ContainerDefinitions[0]
	if !strings.Contains(c.DockerLabels["oomfleet.note"], "UNTRIED") || len(c.Environment) != 2 || c.Environment[0].Value != `"b"` ||
		c.ResourceRequirements[0].SharingStrategy.NvidiaMps.Memory != 11720 {
		t.Errorf("%+v", c)
	}
}

// TestFormsForAnotherCard: the context has to fit too, and a fraction is never of the
// card that an answer was borrowed from.
func TestFormsForAnotherCard(t *testing.T) {
	r := recommendation(func(r *result) {
		warnOf(warning.OtherCard, "for an RTX 4090")(r)
		r.Reserve = 11720 * proto.MiB
	})
	for total, want := range map[proto.Bytes]string{0: "give --card-memory", 11 * proto.GiB: "it does not fit", 24 * proto.GiB: "BORROWED from NVIDIA H200"} {
		text, err := form(t, Slurm, r, Options{Card: cards.Card{Usable: total}, Shards: 24})
		if err != nil {
			text = err.Error()
		}
		if !strings.Contains(text, want) {
			t.Errorf("%s: %s", total, text)
		}
	}
}

// TestQuotaWithNvidiaSmisTotal: of the measured card it gives the same cap as torch's
// total, of another a warning.
func TestQuotaWithNvidiaSmisTotal(t *testing.T) {
	plain, _ := form(t, Env, recommendation(), Options{})
	_, export, _ := strings.Cut(plain, "export ")
	for total, want := range map[proto.Bytes]string{143771 * proto.MiB: export, 24564 * proto.MiB: "WARNING", 25_390_809_088: "fraction:0.4548"} {
		got, err := form(t, Env, recommendation(), Options{Card: cards.Card{Usable: total}})
		if err != nil || export == "" || !strings.Contains(got, want) || strings.Contains(got, "WARNING") != (want == "WARNING") {
			t.Errorf("%s: %s%v", total, got, err)
		}
	}
}

// TestNamesStayTextInYAML: YAML 1.1, which Kubernetes reads, takes "no" for false and U+0085 for a line break.
func TestNamesStayTextInYAML(t *testing.T) {
	r := recommendation(func(r *result) {
		r.Workload = "1e3"
		r.Reserve = 11720 * proto.MiB
		r.Env = map[string]string{"NO": "a\u0085b: c"}
	})
	for _, format := range []string{Kubernetes, DRA} {
		text, err := form(t, format, r, Options{})
		for _, want := range []string{`- name: "1e3"`, `- name: "NO"`, `value: "a\u0085b: c"`} {
			if err != nil || !strings.Contains(text, want) || strings.Contains(text, "\u0085") {
				t.Errorf("%s lacks %s: %v\n%s", format, want, err, text)
			}
		}
	}
}

func TestClaimIsForTheReserve(t *testing.T) {
	text, err := form(t, DRA, recommendation(func(r *result) { r.Reserve = 11719*proto.MiB + 1 }), Options{GPUs: 2})
	for _, want := range []string{"\n  name: esmfold-2gpus-11720mi\n", "productName.matches(", "need Kubernetes 1.36", " count: 2\n", " memory: 11720Mi\n", "per_process_memory_fraction:"} {
		if err != nil || !strings.Contains(text, want) {
			t.Errorf("no %q: %v\n%s", want, err, text)
		}
	}
	if _, err := form(t, DRA, recommendation(func(r *result) { r.Reserve = 0 }), Options{}); err == nil {
		t.Error("a claim without a reserve")
	}
}
