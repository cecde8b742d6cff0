package facts

import "testing"

func TestWhichFlagsPadToTheFullLength(t *testing.T) {
	for flags, want := range map[string]bool{
		"--pad_to_max_length True": true,
		"--pad-to-max-length":      true,
		"--padding max_length":     true,
		"--padding=max_length":     true,
		"--pad":                    true,
		"--pad_token_id 0 --max 3": false,
		"--padding 1":              false,
		"--padding longest":        false,
	} {
		if got := paddingFlag.MatchString("python job.py " + flags); got != want {
			t.Errorf("%s: got %t", flags, got)
		}
	}
}
