package jobwatch

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// The built-in patterns have the form of those in the configuration, and are separated by spaces.
const (
	// compiled is code that tools make or copy from other files. It differs from host to host.
	compiled = "torchinductor_* torch_extensions .triton .pex .shiv activate " +
		"transformers_modules evaluate_modules datasets_modules"
	// data are inputs, weights and logs, which are no settings however small.
	data = "*.log *.out *.err *.lock *.pid *.csv *.tsv *.jsonl *.fasta *.fa *.a3m *.pdb *.cif " +
		"*.pt *.pth *.ckpt *.pkl *.pickle *.npy"
	// secrets are left out because even a digest would help to guess a weak one.
	secrets = "token stored_tokens *.pem *.crt *.key .ssh .aws .kube .netrc .pgpass"
	// caches belong to other tools, except for the settings of models and of accelerate.
	caches       = ".cache .git"
	cachedModels = "models--* accelerate"
	// system folders hold nothing of a job's but files with the endings of settings.
	system   = "/proc /sys /dev /run /etc /bin /sbin /lib* /usr/*bin /usr/lib* /usr/share /usr/include /usr/local/cuda*"
	settings = "*.yaml *.yml *.json *.toml *.ini *.cfg *.gin *.jsonnet *.env"
	archives = "*.zip *.tar *.tar.* *.tgz"
)

// maxAlike is how many similar files a job may use before they count as a data set.
const maxAlike = 24

// matches reports whether a pattern matches a name or one of its folders. One without a slash does so at any depth.
func matches(pattern, name string) bool {
	return slices.ContainsFunc(upwards(name), func(start string) bool {
		if !strings.Contains(pattern, "/") {
			start = filepath.Base(start)
		}
		isMatch, _ := filepath.Match(pattern, start) // the configuration refuses malformed patterns
		return isMatch
	})
}

// is reports whether a name matches one of some built-in patterns, whatever its case.
func is(patterns, name string) bool {
	name = strings.ToLower(name)
	for pattern := range strings.FieldsSeq(patterns) {
		// A run looks at thousands of files, and most lack even the pattern's first letters.
		if strings.Contains(name, findFirstLetters(pattern)) && matches(pattern, name) {
			return true
		}
	}
	return false
}

// findFirstLetters returns the first part of a pattern that stands for itself.
func findFirstLetters(pattern string) string {
	rest := strings.TrimLeft(pattern, "*?")
	if end := strings.IndexAny(rest, `*?[\`); end >= 0 {
		return rest[:end]
	}
	return rest
}

// Ignores reports whether the configuration ignores a file, by its name or by its whole path.
func (p Place) Ignores(name string) bool {
	return slices.ContainsFunc(p.Ignore, func(pattern string) bool {
		if strings.Contains(pattern, "/") {
			return matches(p.resolvePattern(pattern), p.resolve(name))
		}
		return matches(pattern, name)
	})
}

// HoldsSettings reports whether a file's ending is one of those for settings.
func HoldsSettings(name string) bool { return is(settings, filepath.Base(name)) }

var (
	secretFile   = lazyregexp.New(`secret|credential|password`)
	secretFolder = lazyregexp.New(`(secret|credential|password)(s|keys?|store)?([^a-z]|$)`)
	// otherWords only begin like those.
	otherWords = lazyregexp.New(`secret(om|ion|ory|ed|ase|ary)|credentialing|passwordless`)
)

// isCalledSecret reports whether a file's name holds a word like "secret", or one of its folders has that very word.
func isCalledSecret(name string) bool {
	folder, file := filepath.Split(strings.ToLower(name))
	return secretFolder().MatchString(folder) || secretFile().MatchString(otherWords().ReplaceAllString(file, ""))
}

// whyNoSettings says what a file is if its name shows that it holds no settings of the job, and else returns "".
func whyNoSettings(name string) string {
	switch {
	case is(secrets, name), isCalledSecret(name):
		return "secret"
	case is(data, filepath.Base(name)):
		return "data or log"
	case is(caches, name) && !is(cachedModels, name):
		return "cache"
	case is(system, name) && !HoldsSettings(name):
		return "system file"
	}
	return ""
}

// withoutDataSets drops the names of which there are many alike: those that differ only in their numbers, then those
// that repeat in sibling folders, and then those that share a folder and an ending. In this order, model.json survives
// among 1.json to 1000.json.
func withoutDataSets(names []string) []string {
	for _, key := range []func(string) string{
		func(name string) string { return strings.Join(strings.FieldsFunc(name, unicode.IsDigit), "") },
		func(name string) string { return strings.Repeat("*/", strings.Count(name, "/")) + filepath.Base(name) },
		func(name string) string { return filepath.Join(filepath.Dir(name), filepath.Ext(name)) },
	} {
		isFew := func(alike []string) bool { return len(alike) <= maxAlike }
		names = slices.Concat(lists.Keep(lists.Group(names, key), isFew)...)
	}
	return names
}
