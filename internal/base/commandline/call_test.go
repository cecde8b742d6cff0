package commandline

import (
	"slices"
	"testing"
)

func TestReadNumbersFindsTheSizesOfTheSweptScript(t *testing.T) {
	const positional = "python job.py {seq_len} {batch} 3"
	const flagged = "python train.py --max_len {seq_len} --fp16 --bs={batch} data.txt"
	for _, c := range []struct {
		template, given string
		lengths, rows   []int
	}{
		{positional, "python job.py 512 64 1000", []int{512}, []int{64}},
		{positional, "srun /opt/venv/bin/python3.12 -u src/job.py 512 64", []int{512}, []int{64}},
		{positional, "python job.py --verbose 512 64 3", []int{512}, []int{64}},
		{positional, "python job.py --seed 9000 512 64 3", []int{512}, []int{64}},
		{positional, "python job.py 512 64 3 --seed 9000", []int{512}, []int{64}},
		{positional, "bash -c 'cd work && python job.py 512 64 3'", []int{512}, []int{64}},
		{flagged, "python train.py --bs 64 --steps 9000 --max-len=512 other.txt", []int{512}, []int{64}},
		{flagged, "python train.py --max_len 128 --max_len 512", []int{512}, nil},
		{"python -m app.train model.len={seq_len}", "python -m app.train steps=900 model.len=512", []int{512}, nil},
		{"python gen.py --size {seq_len}x{batch}", "python gen.py --size 512x64", []int{512}, []int{64}},
		{"python gen.py --shape {batch} {seq_len}", "python gen.py -v --shape 64 512", []int{512}, []int{64}},
		{"env LEN={seq_len} python job.py", "env A=1 LEN=512 python job.py", []int{512}, nil},
		{"sh -c 'python job.py {seq_len} > log'", "python job.py 512", []int{512}, nil},
		{positional, "python -m app.job 512 64 3", []int{512}, []int{64}},
		{"python -m app.train {seq_len}", "python app/train.py 512", []int{512}, nil},
		{"fold {seq_len}", "/usr/local/bin/fold 512", []int{512}, nil},
	} {
		template := ParseTemplate(Split(c.template))
		given, isFound := template.FindIn(Split(c.given))
		lengths := template.ReadNumbers(given, "seq_len")
		rows := template.ReadNumbers(given, "batch")
		if !isFound || !slices.Equal(lengths, c.lengths) || !slices.Equal(rows, c.rows) {
			t.Errorf("%s has the lengths %v and the batch sizes %v", c.given, lengths, rows)
		}
	}
	if _, isFound := ParseTemplate(Split(positional)).FindIn(Split("python other.py 512 64")); isFound {
		t.Error("another script was taken for the swept one")
	}
}

func TestDescribeChangeIgnoresPathsAndOrder(t *testing.T) {
	const swept = "python write.py {seq_len} prompts --model org/small --tokens 4 --config a.yaml --out {scratch}/text"
	const rest = " --model org/small --config a.yaml --out results"
	template := ParseTemplate(Split(swept))
	exists := func(name string) bool { return name == "inbox" }
	for given, want := range map[string]string{
		"python write.py 64 prompts --tokens 4" + rest:                 "",
		"/venv/bin/python /src/write.py 64 /data/in --tokens=4" + rest: "",
		"python write.py 64 inbox/today --tokens 4" + rest:             "",
		"python write.py 64 more.txt --tokens 4" + rest:                "",

		"python write.py 64 prompts --tokens 128" + rest:         "it has --tokens 128 in place of --tokens 4",
		"python write.py 64 prompts" + rest:                      "it lacks --tokens 4",
		"python write.py 64 prompts --tokens 4 --beams 5" + rest: "it adds --beams 5",
		"env N=9 python write.py 64 prompts --tokens 4" + rest:   "it adds N=9",
		"python write.py 64 prompts 9 --tokens 4" + rest:         "it has 64 prompts 9 in place of {seq_len} prompts",
		"python write.py 64 prompts --tokens 4 --model org/large": "it has --model org/large in place " +
			"of --model org/small",
		"python write.py 64 prompts --tokens 4 --model org/small --config b.yaml": "it has --config b.yaml in place " +
			"of --config a.yaml",
	} {
		call, _ := template.FindIn(Split(given))
		if got := template.DescribeChange(call, exists); got != want {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}
