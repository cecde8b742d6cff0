package matrix

import (
	"strings"
	"testing"
)

func TestAKeyThatIsNoAxisSaysWhatToDoInstead(t *testing.T) {
	for body, want := range map[string]string{
		`axes: {seq_len: 1, torch: ["2.11", "2.13"]}`:      "--python",
		`axes: {seq_len: 1, PyTorch_versions: [2.11]}`:     "--python",
		`axes: {seq_len: 1, cuda-version: [12.8, 13.0]}`:   "--python",
		`axes: {seq_len: 1, transformers: 5.1}`:            "--python",
		"axes: {seq_len: 1}\ntarget: {torch: 2.13}":        "--python",
		"axes: {seq_len: 1}\nexclude: [{torch: 2.13}]":     "--python",
		`axes: {seq_len: 1, gpus: [H200, L4]}`:             "target.gpu",
		`axes: {seq_len: 1, dtype: [float32, bfloat16]}`:   "as the argument {dtype}",
		`axes: {seq_len: 1, layers: [2, 6]}`:               "axes.params",
		`axes: {seq_len: 1, drivers: [580.95.05, 590.10]}`: `did you mean "driver"`,
	} {
		if _, err := Parse([]byte(head+body), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestScriptsNamesForSizesLeadToTheirAxes(t *testing.T) {
	for axis, keys := range map[string]string{
		"batch": "batch_size batchSizes bs bsz per_device_train_batch_size micro_batch " +
			"train_micro_batch_size_per_gpu data.batch_size",
		"seq_len": "length max_length max_seq_len model_max_length max_source_length cutoff_len block_size n_ctx " +
			"resolution train_resolution image_size imgsz img-size crop_size num_frames frames height duration",
		"": "batch_norm batch_first length_penalty hop_length hidden_size jobs gradient_accumulation_steps " +
			"width patch_size frame_rate num_nodes",
	} {
		for key := range strings.FieldsSeq(keys) {
			if got := findSizeAxis(key); got != axis {
				t.Errorf("%s leads to %q, want %q", key, got, axis)
			}
		}
	}
}

func TestAnotherToolsRangeShowsOurs(t *testing.T) {
	for _, axes := range []string{
		"seq_len: range(256,1025,256)", "seq_len: choice(128, 256)", "seq_len: [range(256,1025,256)]",
		"seq_len: 256:1024:256", `seq_len: "[128, 256]"`, "seq_len: 8\n  batch: range(1,9)",
		"seq_len: 8\n  chunk_size: choice(0,64)",
	} {
		_, err := Parse([]byte(head+"axes:\n  "+axes), Options{})
		if err == nil || !strings.Contains(err.Error(), "or a range like") {
			t.Errorf("%s: got %v", axes, err)
		}
	}
}

func TestMistakesAboutSizesCardsAndDriversGetAWayOn(t *testing.T) {
	for want, bodies := range map[string][]string{
		"write one fixed value": {"axes: {batch: [16, 48]}"},
		"sweep one side": {"axes: {seq_len: [640x360, 960x540]}", "axes: {seq_len: 3X224X224}",
			"axes: {seq_len: 640 × 360}", "axes: {seq_len: 640*360}", "axes: {seq_len: [720p]}",
			"axes: {seq_len: [[640, 360], [960, 540]]}"},
		"leave target.gpu out": {"target: {gpu: [L4, H100]}\naxes: {seq_len: 1}",
			"target: {gpu: 'L4, H100'}\naxes: {seq_len: 1}", "axes: {seq_len: 1, gpu_type: [L4, H100]}"},
		"names a device, not a model": {"target: {gpu: 'cuda:0'}\naxes: {seq_len: 1}",
			"target: {gpu: 0}\naxes: {seq_len: 1}", "target: {gpu: cuda}\naxes: {seq_len: 1}",
			"target: {gpu: GPU-5c1e4f0a-0000}\naxes: {seq_len: 1}"},
		"with its unit": {"axes: {seq_len: 1}\nquota: {max: 16}", "axes: {seq_len: 1}\nquota: {max: 24000}"},
		"write a matrix for each": {"axes: {seq_len: 1}\nexclude: [{gpu: L4}]",
			"axes: {seq_len: 1}\ninclude: [{target: {gpu: L4}}]"},
		"names a package; write 580,": {"axes: {seq_len: 1, driver: 580-open}",
			"axes: {seq_len: 1, driver: nvidia-driver-580-server}", "axes: {seq_len: 1, driver: cuda-drivers-580}"},
		"names a package; write 580.95.05,": {"axes: {seq_len: 1, driver: 580.95.05-0ubuntu1}"},
		"looks like a version of CUDA": {"axes: {seq_len: 1, driver: 13.0}", "axes: {seq_len: 1, driver: 12.x}",
			"axes: {seq_len: 1, driver: cu128}", "axes: {seq_len: 1}\ninclude: [{driver: 12.8.1}]"},
	} {
		for _, body := range bodies {
			_, err := Parse([]byte(head+body), Options{New: true})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", body, err, want)
			}
		}
	}
}

func TestAStoredMatrixMayStillNameAPackage(t *testing.T) {
	if _, err := Parse([]byte(head+"axes: {seq_len: 1, driver: [580-open, 13.0]}"), Options{}); err != nil {
		t.Error(err)
	}
}
