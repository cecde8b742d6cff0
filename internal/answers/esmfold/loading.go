// Package esmfold holds the special cases of the built-in protein models ESMFold and ESMFold2: how users load them,
// which ways of calling them one memory limit must cover, and how long they run. It simulates nothing.
//
// Start reading at LoadModes, then ListScripts.
package esmfold

import (
	"strings"

	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// LoadMode is one of the ways in which people load ESMFold.
type LoadMode struct {
	answer.Loading
	// Name is a short description. Stem is the dtype of the language model, and Convert is where it is cast: cpu or gpu.
	Name, Stem, Convert string
	// Action says what a user does to load the model in this way.
	Action string
}

// LoadModes returns the ways of loading ESMFold. The first needs the least memory, and is the default.
func LoadModes() []LoadMode {
	return []LoadMode{{
		Loading: answer.Loading{
			Description: "a 16-bit language model (halved before .cuda())", Python: "model.esm.half(); model.cuda()",
		},
		Name: "16 bits", Stem: "float16", Convert: "cpu", Action: "call .half() before .cuda()",
	}, {
		Loading: answer.Loading{
			Description: "a language model halved on the GPU", Python: "model.cuda(); model.esm.half()",
		},
		Name: "halving on the GPU", Stem: "float16", Convert: "gpu", Action: "call .half() after .cuda()",
	}, {
		Loading: answer.Loading{Description: "a float32 language model", Python: "from_pretrained(...).cuda()"},
		Name:    "float32", Stem: "float32", Convert: "cpu", Action: "never call .half()",
	}}
}

// DescribeOtherLoading says what a job needs if it loads ESMFold in another way, like "if you never call .half():
// about 17286 MiB".
func DescribeOtherLoading(other answer.Alternative) string {
	for _, mode := range LoadModes() {
		if strings.HasPrefix(other.Python, mode.Python) {
			return "if you " + mode.Action + ": " + answer.DescribeEffect(other)
		}
	}
	return other.Describe()
}

// LoadModeOf returns the index in LoadModes of the way in which a job loads ESMFold, or -1 if that is unknown.
func LoadModeOf(a answer.Asked) int {
	switch {
	case a.Workload != "esmfold" || a.Origin == proto.OriginImported && a.Params["stem"] == "":
		return -1
	case a.Params["stem"] == "float32":
		return 2
	case a.Params["convert"] == "gpu":
		return 1
	}
	return 0
}

// LoadingOf describes how a job is assumed to load ESMFold or ESMFold2. It is nil for any other workload.
func LoadingOf(a answer.Asked) *answer.Loading {
	if a.Workload == "esmfold2" && a.Origin != proto.OriginImported {
		dtype, chunk := cmp.Or(a.Params["dtype"], "bfloat16"), "None"
		if a.ChunkSize > 0 {
			chunk = fmt.Sprint(a.ChunkSize)
		}
		// On an H100, the esm package took 24.65 GiB while loading, and more than our cap at length 1,536 (liuhlab/liulab-protein#43 and #46).
		const model = "ESMFold2 from transformers (Biohub's esm package can need more)"
		samples := "B"
		if a.Batch > 0 {
			samples = fmt.Sprint(a.Batch)
		}
		const description = "%s, %s and num_diffusion_samples=%s (the batch size; the checkpoint has 32)"
		return &answer.Loading{Description: fmt.Sprintf(description, model, dtype, samples),
			Python: fmt.Sprintf("from_pretrained(..., dtype=torch.%s, chunk_size=%s).cuda()", dtype, chunk)}
	}
	mode := LoadModeOf(a)
	if mode < 0 {
		return nil
	}
	l := LoadModes()[mode].Loading
	if trunk := cmp.Or(a.Params["trunk"], "float32"); trunk != "float32" {
		l.Description += ", the rest in " + trunk
	}
	l.Description += " and no gradients"
	if a.ChunkSize > 0 {
		l.Python += "; " + SetChunkSize(a.Workload, a.ChunkSize)
	}
	l.Python += "; torch.set_grad_enabled(False)"
	return &l
}

// LoadingOfFormula is LoadingOf for the group of a formula, at any batch size.
func LoadingOfFormula(c proto.Coefficients) *answer.Loading {
	workload := c.Group.Workload
	subject := answer.Subject{Workload: workload.Name, Params: workload.Params, ChunkSize: c.Group.ChunkSize}
	return LoadingOf(answer.Asked{Subject: subject, Origin: c.Origin})
}

// SetChunkSize returns the Python code that turns on chunking in a built-in workload. It is empty for other workloads.
func SetChunkSize(workload string, chunk int) string {
	switch workload {
	case "esmfold":
		return fmt.Sprintf("model.trunk.set_chunk_size(%d)", chunk)
	case "esmfold2":
		return fmt.Sprintf("from_pretrained(..., chunk_size=%d)", chunk)
	}
	return ""
}
