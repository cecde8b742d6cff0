package outcome

import "testing"

func TestAReasonHasTheWholeException(t *testing.T) {
	const traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1\n    load()\nKeyError: 1\n\nDuring handling\n  File \"b.py\", line 2\n    raise\n"
	for stderr, want := range map[string]string{
		traceback + "OSError: model is not cached.\nCheck your connection.\n": "OSError: model is not cached. Check your connection.",
		traceback + "ValueError\n1\n2\n3\n4\n5\nno such file\n":               "no such file",
		"loading\nno such file\n":                                             "no such file",
	} {
		if got := quoteLastWords(stderr); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAReasonHasTheScriptsWordsAndNotItsLaunchers(t *testing.T) {
	const (
		failed = "E0103 10:00:01.5 71 site-packages/torch/distributed/elastic/multiprocessing/api.py:882] " +
			"failed (exitcode: -11)"
		frames = "\nTraceback (most recent call last):\n  File \"bin/torchrun\", line 8\n    main()\n"
		banner = frames + "torch.distributed.elastic.multiprocessing.errors.ChildFailedError: \n" +
			"=====\njob.py FAILED\n-----\nFailures:\n  <NO_OTHER_FAILURES>\n-----\nRoot Cause:\n=====\n"
		ofRank = "[rank0]: Traceback (most recent call last):\n[rank0]:   File \"job.py\", line 1\n" +
			"[rank0]: KeyError: 'a'\n[rank0]:[W103 10:00:01.2 ProcessGroupNCCL.cpp:1524] Warning: not destroyed\n"
		ofOldTorch = "ERROR:torch.distributed.elastic.multiprocessing.api:failed (exitcode: 1)"
		exited     = "subprocess.CalledProcessError: Command 'job.py' returned non-zero exit status 1."
		ofWrapper  = frames + exited
	)
	for stderr, want := range map[string]string{
		"no such checkpoint\n" + failed + banner:     "no such checkpoint",
		"no such checkpoint\n" + ofOldTorch + banner: "no such checkpoint",
		"no such checkpoint" + ofWrapper:             "no such checkpoint",
		ofRank + failed + banner:                     "KeyError: 'a'",
		failed + banner:                              failed,
		ofWrapper:                                    exited,
	} {
		if got := quoteLastWords(stderr); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
