package joblog

import (
	"strings"
	"testing"
)

const fullOfTensors = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 32.00 MiB. GPU 0 has a total " +
	"capacity of 16.00 GiB of which 9.00 MiB is free. Of the allocated memory 15.30 GiB is allocated by PyTorch, " +
	"and 150.00 MiB is reserved by PyTorch but unallocated.\n"

func TestAFailureAfterManyStepsMayBeALeak(t *testing.T) {
	traceback := tracebackThrough("train.py", "run(step=500, epoch=7, loss=loss)")
	bar := " 50%|█████     | 4/8 [00:02<00:02,  2.0it/s]\r"
	for before, isLeak := range map[string]bool{
		"Epoch 3:  10%|█  | 12/120 [00:05<00:45,  2.4it/s]\n":                                true,
		" 61%|██████  | 6100/10000 [51:02<32:11,  2.0it/s]":                                  true,
		"Epoch: [0][4000/5005] Loss 2.1094\n":                                                true,
		"Epoch(train) [3][ 20/100] loss: 0.4\n":                                              true,
		"Epoch [4/90] Loss: 0.52\n":                                                          true,
		"iter 800: lr 0.001\niter 900: lr 0.001\n":                                           true,
		"{'loss': 1.2, 'epoch': 2.4}\n":                                                      true,
		strings.Repeat("INFO: \"POST /generate HTTP/1.1\" 200 OK\n", 30):                     true,
		strings.Repeat(bar, 3000) + "Epoch 9: 50%|██| 4/8 [00:02<00:02,  2.0it/s]\n":         true,
		"Epoch 1:   0%|   | 2/1200 [00:05<50:45,  2.4s/it]\n":                                false,
		"Loading weights:  80%|████ | 320/400 [00:05<00:01, 60it/s]\n":                       false,
		"100%|█████| 900/900 [00:05<00:00, 180it/s]\n  0%|  | 0/500 [00:00<?, ?it/s]\n":      false,
		"Namespace(epoch=100, batch=256)\nNum Epochs = 3\nTotal optimization steps = 9000\n": false,
		"epoch: 100\nbatch: 256\nloss: focal\n":                                              false,
		strings.Repeat("INFO: \"GET /health HTTP/1.1\" 200 OK\n", 30):                        false,
		"": false,
	} {
		if advice := adviseLog(t, before+traceback+fullOfTensors); strings.Contains(advice, "leak") != isLeak {
			t.Errorf("after %.100q the advice is: %s", before, advice)
		}
	}
}

func TestWhatIsNoLeak(t *testing.T) {
	const progress = "Epoch [4/90] Loss: 0.52\n"
	checkAdvice(t, "tensors", progress+fullOfTensors, "leak", "tensors use 15.30 GiB", "!fragmentation")
	onOneLine := strings.ReplaceAll(progress+tracebackThrough("a.py", "step()")+fullOfTensors, "\n", "\r")
	checkAdvice(t, "carriage returns", onOneLine, "leak")
	checkAdvice(t, "no sizes", progress+"torch.OutOfMemoryError: CUDA out of memory.\n", "leak")
	checkAdvice(t, "fragmentation", progress+torch22, "!leak", "fragmentation")
	checkAdvice(t, "a large request", progress+strings.Replace(fullOfTensors, "32.00 MiB", "9.00 GiB", 1), "!leak")
	checkAdvice(t, "steps after the error", fullOfTensors+progress+"Traceback\n", "!leak")
}

func TestHAMiMiscounts(t *testing.T) {
	const newer = "[HAMI-core ERROR (pid:1 thread=2 allocator.c:53)]: Device 0 OOM 18446744073707737660 / 17179869184\n"
	const older = "[4pdvGPU ERROR]: device OOM encountered: usage=18446744073707737660 limit=17179869184\n"
	for name, text := range map[string]string{"newer": newer, "older": older, "with an error": newer + fullOfTensors} {
		checkAdvice(t, name, text, "HAMi", "below zero", "!shapes", "!gpumem")
	}
}
