package snapshot

import "testing"

func TestWhichFramesAreTheUsers(t *testing.T) {
	for file, user := range map[string]bool{
		"model.py": true, "/tmp/job/model.py": true, "/src/my-packages/torch/model.py": true, "/tmp/ipykernel_7/123.py": true,
		"<ipython-input-3-ab>": true, `C:\job\model.py`: true, "/job/label_propagate.py": true, "/job/lib/python/model.py": true,
		"/usr/lib/python3.12/contextlib.py": false, `C:\env\Lib\site-packages\timm\x.py`: false, "/src/pytorch/torch/nn/functional.py": false,
		"/tmp/torch_geometric.nn.conv.gat_conv_GATConv_propagate_5luyejkv.py": false, "/tmp/torchinductor_u/ab/cab.py": false,
		"<eval_with_key>.3": false, "<string>": false, "Module.cpp": false, "/x/sitecustomize.py": false,
		"/tmp/fleetctl-measure-1/recorder.py": false, "/job/recorder.py": true,
	} {
		site := NewStackTable().Add([]Frame{{file, 1, "forward"}, {"main.py", 2, "<module>"}})
		if got := site.From.Line == 1; got != user {
			t.Errorf("%s is the user's: %v", file, got)
		}
	}
}

func TestAFullTableKeepsTheUsersLine(t *testing.T) {
	table := NewStackTable()
	table.kept = maxStackFrames
	site := table.Add([]Frame{{"site-packages/torch/a.py", 1, "f"}, {"site-packages/timm/a.py", 2, "f"}, {"site-packages/timm/a.py", 3, "f"}, {"a.py", 4, "f"}, {"a.py", 5, "f"}})
	if site.At.Line != 2 || site.From.Line != 4 || len(site.Frames()) != 2 {
		t.Error(site.Frames())
	}
}
