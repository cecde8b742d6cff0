package workloads

import (
	"archive/zip"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Where the models were recorded and timed.
const (
	GPU    = "NVIDIA H200"
	Driver = "580.178.04"
)

//go:embed models.zip
var modelsZip string

// archive is models.zip. Each template is decoded when it is first used.
type archive struct {
	digest    [sha256.Size]byte
	templates map[string]func() *template
	processes map[string]*process // by workload
	passes    *allocator.PassCache
}

// process is what was measured of a workload while it had the GPU to itself.
type process struct {
	Outside proto.Bytes `json:"outside_bytes"`
	Longest int         `json:"longest"`
	Seconds *timeModel  `json:"seconds"`
}

var openArchive = sync.OnceValue(func() archive {
	files, err := zip.NewReader(strings.NewReader(modelsZip), int64(len(modelsZip)))
	mustSucceed(err)
	a := archive{digest: sha256.Sum256([]byte(modelsZip)), templates: map[string]func() *template{}, processes: map[string]*process{},
		passes: &allocator.PassCache{}}
	for _, file := range files.File {
		name := strings.TrimSuffix(file.Name, ".json")
		if workload, ok := strings.CutSuffix(name, "/process"); ok {
			a.processes[workload] = decodeFile[process](files, file.Name)
		} else {
			a.templates[name] = sync.OnceValue(func() *template { return decodeFile[template](files, file.Name) })
		}
	}
	return a
})

func decodeFile[T any](files fs.FS, name string) *T {
	text, err := fs.ReadFile(files, name)
	mustSucceed(err)
	value := new(T)
	mustSucceed(json.Unmarshal(text, value))
	return value
}

// mustSucceed panics, because the archive is part of the build and the tests read all of it.
func mustSucceed(err error) {
	if err != nil {
		panic(fmt.Sprintf("workloads: models.zip is damaged: %v", err))
	}
}
