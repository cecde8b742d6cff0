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
