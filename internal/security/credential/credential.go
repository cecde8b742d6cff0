// Package credential tells a user's tokens, keys and passwords from the settings of a job. It is the one place that
// decides this, for variables and parameters alike.
//
// Machine learning uses the words "token" and "key" for much else, so a name is judged by its words and their order:
// HF_TOKEN is a credential, and MAX_NEW_TOKENS, PAD_TOKEN and TOKEN_LIMIT are not.
package credential

import (
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// These match a name as spell returns it.
var (
	// plainName has a word with no other meaning, wherever it stands. PGPASSWORD is one word.
	plainName = lazyregexp.New(`(password|passwd|passphrase|secret|credential|apikey|accesskey|privatekey)s? ` +
		`| (api|access|auth|bearer|hf|hub) token | (api|access|private) key | connection string $`)
	// lastWord is a credential only at the end of a name. PWD by itself is the working folder.
	lastWord = lazyregexp.New(`token $| (auth|authorization|cookie|creds|dsn|jwt|pat) $|. pwd $` +
		`| (admin|database|db|ftp|http|mail|mongo|mysql|pg|postgres|proxy|redis|root|smtp|user) pass $` +
		`| (account|admin|app|auth|client|deploy|encryption|license|master|service|sign|signing|ssh|storage` +
		`|subscription|anthropic|comet|hf|kaggle|ngc|openai|wandb) key $`)
	// textToken is a token in the sense of a tokenizer.
	textToken = lazyregexp.New(` (audio|begin|blank|bos|class|cls|end|eod|eos|eot|first|image|last|mask|max|min|new` +
		`|next|num|pad|padding|per|placeholder|sep|special|start|stop|think|unk|video)( of \w+)? token $`)
	// doubtfulName may be a credential or a setting, as SERVER_KEY and TEXT_KEY are. Its value decides.
	doubtfulName = lazyregexp.New(` (auth|key|keys|pass|token|tokens) `)
	// location ends the name of a place where a credential is kept.
	location = lazyregexp.New(` (dir|file|filename|folder|path|sock) $`)
	// quantity ends the name of a quantity that only begins like a credential, such as API_TOKEN_LIMIT.
	quantity = lazyregexp.New(` (budget|count|dim|len|length|limit|size|timeout|ttl) $`)
)

// These match a value.
var (
	// knownValue is an address with a password, a private key, or a token with its issuer's prefix.
	knownValue = lazyregexp.New(`://[^/\s:@]*:[^/\s@]+@|-----BEGIN [A-Z ]*PRIVATE KEY` +
		`|\b(hf_|gh[opsu]_|github_pat_|sk-|sk-proj-)[A-Za-z0-9]{20}|\b(oomfleet_[\w-]{43}|AKIA[A-Z0-9]{16})($|[^\w-])`)
	// randomValue has a run of characters that is too long for a word, or is a UUID.
	randomValue = lazyregexp.New(`[A-Za-z0-9]{20}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// pathValue has a dot or no capital, unlike a key in base64 that happens to begin with a slash.
	pathValue = lazyregexp.New(`^[~.]*/([^A-Z]*|.*\..*)$`)
)

var (
	wordStart = lazyregexp.New(`([a-z])([A-Z])`)
	notAWord  = lazyregexp.New(`[^a-z]+`)
)

// spell returns the words of a name in lower case, with a space before and after each, and without numbers.
func spell(name string) string {
	name = strings.ToLower(wordStart().ReplaceAllString(name, "$1 $2"))
	return notAWord().ReplaceAllString(" "+name+" ", " ")
}

// IsName reports whether a variable or parameter of this name is for a credential, or for the file that holds one.
func IsName(name string) bool {
	words := location().ReplaceAllString(spell(name), " ")
	if quantity().MatchString(words) || textToken().MatchString(words) {
		return false
	}
	return plainName().MatchString(words) || lastWord().MatchString(words)
}

// Is reports whether the value of a variable or parameter must be kept secret. A switch, such as use_auth_token=true,
// and the path of a file need not.
func Is(name, value string) bool {
	if knownValue().MatchString(value) {
		return true
	}
	if isSwitch(value) || pathValue().MatchString(value) || location().MatchString(spell(name)) {
		return false
	}
	return IsName(name) || (doubtfulName().MatchString(spell(name)) && randomValue().MatchString(value))
}

func isSwitch(value string) bool {
	switches := []string{"", "0", "1", "true", "false", "yes", "no", "on", "off", "none"}
	return slices.Contains(switches, strings.ToLower(value))
}

// Find returns the name of a credential among some variables and parameters, or "".
func Find(settings ...map[string]string) string {
	for _, values := range settings {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if Is(name, values[name]) {
				return name
			}
		}
	}
	return ""
}
