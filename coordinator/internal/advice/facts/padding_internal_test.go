package facts

import (
	"strings"
	"testing"
)

func TestWhichSettingsMayPadToTheFullLength(t *testing.T) {
	for setting, want := range map[string]bool{
		"command=python job.py --pad_to_max_length True":   true,
		"command=python job.py --pad-to-max-length":        true,
		"command=python job.py --padding max_length":       true,
		"command=python job.py data.padding=max_length":    true,
		"command=python job.py --pad":                      true,
		"command=python job.py --padToMax":                 true,
		"command=python job.py --config sweep-padded.yaml": true,
		"command=python job.py --padding_side left --pad":  true,
		"command=PAD=1 python job.py":                      true,
		"padding=max_length":                               true,
		"fullPadding=true":                                 true,
		"PAD_INPUTS=1":                                     true,
		"command=python job.py --pad_token_id 0 --max 3":   false,
		"command=python job.py --padding 1":                false,
		"command=python job.py --padding longest":          false,
		"command=python paddle.py --out scratchpad":        false,
		"padding_side=left":                                false,
		"PADDLE_HOME=/opt":                                 false,
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got := mentionsPadding(map[string]string{name: value}); got != want {
			t.Errorf("%s: got %t", setting, got)
		}
	}
}
