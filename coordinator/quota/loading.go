package quota

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// Loading is how an answer assumes that the model is loaded.
type Loading struct {
	Description string `json:"description"`
	// Python is the line that makes it true.
	Python string `json:"python"`
}

// loadMode is one of the ways in which people load ESMFold.
type loadMode struct {
	Loading
	name, stem, convert string
}

// loadModes returns them, the smallest first.
func loadModes() []loadMode {
	return []loadMode{
		{Loading{"a 16-bit language model (halved before .cuda())", "model.esm.half(); model.cuda()"}, "16 bits", "float16", "cpu"},
		{Loading{"a language model halved on the GPU", "model.cuda(); model.esm.half()"}, "halving on the GPU", "float16", "gpu"},
		{Loading{"a float32 language model", "from_pretrained(...).cuda()"}, "float32", "float32", "cpu"},
	}
}

// loadModeOf returns an index into loadModes; -1 where the way of loading is not known.
func loadModeOf(a Asked) int {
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

// loadingOf returns what an answer assumes; nil for a workload that loads itself.
func loadingOf(a Asked) *Loading {
	if a.Workload == "esmfold2" && a.Origin != proto.OriginImported {
		dtype, chunk := cmp.Or(a.Params["dtype"], "bfloat16"), "None"
		if a.ChunkSize > 0 {
			chunk = fmt.Sprint(a.ChunkSize)
		}
		return &Loading{fmt.Sprintf("%s and num_diffusion_samples=%d (the batch size; the checkpoint has 32)", dtype, a.Batch), fmt.Sprintf("from_pretrained(..., dtype=torch.%s, chunk_size=%s).cuda()", dtype, chunk)}
	}
	mode := loadModeOf(a)
	if mode < 0 {
		return nil
	}
	l := loadModes()[mode].Loading
	if trunk := cmp.Or(a.Params["trunk"], "float32"); trunk != "float32" {
		l.Description += ", the rest in " + trunk
	}
	l.Description += " and no gradients"
	if a.ChunkSize > 0 {
		l.Python += "; " + setChunkSize(a.Workload, a.ChunkSize)
	}
	l.Python += "; torch.set_grad_enabled(False)"
	return &l
}

// setChunkSize returns the Python that switches chunks on; empty where it is not known.
func setChunkSize(workload string, chunk int) string {
	switch workload {
	case "esmfold":
		return fmt.Sprintf("model.trunk.set_chunk_size(%d)", chunk)
	case "esmfold2":
		return fmt.Sprintf("from_pretrained(..., chunk_size=%d)", chunk)
	}
	return ""
}
