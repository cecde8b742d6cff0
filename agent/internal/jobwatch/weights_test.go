package jobwatch

import (
	"fmt"
	"strings"
	"testing"
)

func binary(mebibytes int) string { return strings.Repeat("\x00\xff", mebibytes<<19) }

// safetensors stands in for that package, whose native module opens a file without any audit event.
var safetensors = map[string]string{
	"env/safetensors/__init__.py":          "from ._safetensors_rust import safe_open",
	"env/safetensors/_safetensors_rust.py": "class safe_open:\n    def __init__(self, filename, framework): pass",
	"env/safetensors-1.dist-info/RECORD":   "safetensors/__init__.py,,\n",
}

func TestTheSizeOfWeightsIsWatched(t *testing.T) {
	const hub = "~/.cache/huggingface/hub/models--org--net/"
	const native = "import safetensors\n" +
		"assert isinstance(safetensors.safe_open(path, framework='pt'), safetensors.safe_open)"
	const read = "open(path, 'rb').read()"
	for name, c := range map[string]struct{ path, stored, body string }{
		"read by Python":     {path: "model.bin", body: read},
		"of any name":        {path: "nets/best", body: read},
		"safetensors":        {path: "model.safetensors", body: native},
		"only tested":        {path: "scripted.pt", body: "os.path.exists(path)"},
		"torch hub's cache":  {path: "~/.cache/torch/hub/checkpoints/net.pth", body: read},
		"Hugging Face's":     {path: hub + "snapshots/a1/model.safetensors", stored: hub + "blobs/f7", body: native},
		"one of many shards": {path: "model-7-of-30.bin", body: "[open(f'model-{i}-of-30.bin') for i in range(30)]"},
	} {
		h := newHost(t, safetensors)
		stored := c.path
		if c.stored != "" {
			stored = c.stored
			h.write(map[string]string{c.path: "-> ../../blobs/f7"})
		}
		if strings.Contains(name, "shards") {
			for i := range 30 {
				h.write(map[string]string{fmt.Sprintf("model-%d-of-30.bin", i): binary(1)})
			}
		}
		script := job(fmt.Sprintf("path = %q\n%s", h.path(c.path), c.body))
		h.write(map[string]string{stored: binary(2), "job.py": script})
		used := h.run("python3", "job.py")

		h.write(map[string]string{stored: strings.Repeat("\x00\x01", 1<<20)})
		if change := h.describeChange(used); change != "" {
			t.Errorf("%s: other values of the same size are the change %q", name, change)
		}
		h.write(map[string]string{stored: binary(6)})
		change := h.describeChange(used)
		if !strings.Contains(change, "from 2 MiB to 6 MiB") || !strings.Contains(change, "files.ignore") {
			t.Errorf("%s: larger weights are the change %q", name, change)
		}
	}
}

func TestOtherLargeFilesAreNotWatched(t *testing.T) {
	const read = "open(path, 'rb').read()"
	for path, c := range map[string]struct{ text, body string }{
		"train.parquet":   {binary(2), read},
		"rows.csv.gz":     {binary(2), read},
		"photo.jpg":       {binary(2), read},
		"corpus":          {strings.Repeat("some text\n", 1<<18), read},
		"small.bin":       {binary(1)[1:], read},
		"~/.cache/tool/x": {binary(2), read},
		"ignored.bin":     {binary(2), read},
		"resumed.pt":      {binary(2), "open(path, 'r+b').write(b'x')"},
		"native.pt":       {binary(2), "os.system(f'echo >> \"{path}\"'); " + read},
	} {
		h := newHost(t, map[string]string{path: c.text})
		h.place.Ignore = []string{"ignored.bin"}
		h.write(map[string]string{"job.py": job(fmt.Sprintf("path = %q\n%s", h.path(path), c.body))})
		used := h.run("python3", "job.py")
		h.write(map[string]string{path: c.text + c.text})
		if change := h.describeChange(used); change != "" || used.LeftOut[path] == "" {
			t.Errorf("%s: the change is %q, and it is left out as %q", path, change, used.LeftOut[path])
		}
	}
}
