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
	lastWord = lazyregexp.New(`token $| (auth|authorization|bearer|cookie|creds|dsn|jwt|pat|sas) $|. pwd $` +
		`| (admin|database|db|ftp|http|mail|mongo|mysql|pg|postgres|proxy|redis|root|smtp|ssh|user) ?pass $` +
		`| (account|admin|app|auth|client|deploy|encryption|license|master|service|sign|signing|ssh|storage` +
		`|subscription|anthropic|comet|hf|kaggle|ngc|openai|wandb) key $`)
	// textToken is a token in the sense of a tokenizer.
	textToken = lazyregexp.New(` (audio|begin|blank|bos|class|cls|end|eod|eos|eot|first|image|last|mask|max|min|new` +
		`|next|num|pad|padding|per|placeholder|sep|special|start|stop|think|unk|video)( of \w+)? token $`)
	// doubtfulName may be a credential or a setting, as SERVER_KEY and TEXT_KEY are. Its value decides.
	doubtfulName = lazyregexp.New(` (auth|key|keys|pass|token|tokens) `)
	// location ends the name of a place where a credential is kept.
	location = lazyregexp.New(` (dir|file|filename|folder|name|path|sock) $`)
	// quantity ends the name of a quantity that only begins like a credential, such as API_TOKEN_LIMIT.
	quantity = lazyregexp.New(` (budget|count|dim|len|length|limit|size|timeout|ttl) $`)
)

// These match a value.
var (
	// knownValue is a private key, a token with its issuer's prefix, or one as a header has it.
	knownValue = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY|\b(Bearer|Basic) [\w+/=.-]{16}` +
		`|\b(hf_|gh[opsu]_|github_pat_|sk-|sk-proj-)[A-Za-z0-9]{20}|\b(oomfleet_[\w-]{43}|AKIA[A-Z0-9]{16})($|[^\w-])`)
	// secretAddress has a password, a token in the place of the user, a signature, or is a webhook of a chat.
	secretAddress = lazyregexp.New(`://[^/\s:@]*:([^/\s@]+|[^\s@\d/][^\s@]*)@|^[\w.-]+:[^/\s@]+@[\w.-]+(:\d+)?/?$` +
		`|://[\w-]{20,}@|(?i)[?&][\w-]*\b(sig|signature)=[^&]` +
		`|hooks\.slack\.com/\w+/|discord(app)?\.com/api/webhooks/|webhook\.office\.com/`)
	// pieceOfText is a count, a short word or a tag such as <pad>. Nobody issues a token like that.
	pieceOfText = lazyregexp.New(`^(\d{1,6}|[a-z]{1,5}|<.+>)$`)
	// randomValue has a run of characters that is too long for a word, or is a UUID.
	randomValue = lazyregexp.New(`[A-Za-z0-9]{20}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// pathValue has a dot or no capital, unlike a key in base64 that happens to begin with a slash.
	pathValue = lazyregexp.New(`^[~.]*/([^A-Z]*|.*\..*)$`)
)

// These find the settings within a value, such as an address, a connection string, JSON or a command line.
var (
	innerAssignment = lazyregexp.New(`([A-Za-z_][\w.-]*)\\?["']?(?:=|: *)\\?["']?([^\s"'\\&;,?}]+)`)
	innerOption     = lazyregexp.New(`--([\w.-]+) +["']?([^\s"'-][^\s"']*)`)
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

// Is reports whether the value of a variable or parameter must be kept secret, or has a part that must. A switch, such
// as use_auth_token=true, and the path of a file need not.
func Is(name, value string) bool {
	if knownValue().MatchString(value) || secretAddress().MatchString(value) {
		return true
	}
	return isNamedAsOne(name, value) || hasOneWithin(value)
}

func isNamedAsOne(name, value string) bool {
	words := spell(name)
	if isSwitch(value) || pathValue().MatchString(value) || location().MatchString(words) {
		return false
	}
	isVariable := name == strings.ToUpper(name)
	mayBeOfTokenizer := !isVariable && strings.HasSuffix(words, " token ") && !plainName().MatchString(words)
	if mayBeOfTokenizer && pieceOfText().MatchString(value) {
		return false
	}
	return IsName(name) || (doubtfulName().MatchString(words) && randomValue().MatchString(value))
}

func hasOneWithin(value string) bool {
	settings := slices.Concat(
		innerAssignment().FindAllStringSubmatch(value, -1), innerOption().FindAllStringSubmatch(value, -1))
	return slices.ContainsFunc(settings, func(found []string) bool {
		name := found[1]
		value := found[2]
		if strings.EqualFold(name, "pwd") { // here it is a password, and not the working folder
			name = "password"
		}
		isPlaceholder := strings.HasPrefix(value, "{") || strings.HasPrefix(value, "$")
		isAbbreviation := !plainName().MatchString(spell(name)) && pieceOfText().MatchString(value) // as in --pat 5
		return !isPlaceholder && !isAbbreviation && isNamedAsOne(name, value)
	})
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
