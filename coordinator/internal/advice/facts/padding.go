package facts

import "regexp"

// A job that pads only for its sweep makes the same recordings as one that always does. If its command is in one
// part, only its words can tell that padding is a choice, which its real runs may well make otherwise.
var (
	paddingWord = regexp.MustCompile(
		`((^|[^A-Za-z])p|P)ad(ded|ding)?([^a-z]|$)|(^|[^A-Z])PAD(DED|DING)?([^A-Z]|$)`)
	// otherPadding matches the settings that say how or with what to pad, and the padding of a convolution.
	otherPadding = regexp.MustCompile(
		`(?i)pad(ding)?[-_= ]+(token|id|index|value|side|mode|longest|same|valid)|padding[= ]+\d`)
)

// mentionsPadding reports whether a job's parameters, of which its command is one, or its variables may tell it to pad
// its inputs to the full length.
func mentionsPadding(settings map[string]string) bool {
	for name, value := range settings {
		if paddingWord.MatchString(otherPadding.ReplaceAllString(name+"="+value, " ")) {
			return true
		}
	}
	return false
}
