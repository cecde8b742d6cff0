package jobwatch

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

func hasEnding(path string, endings ...string) bool {
	return slices.Contains(endings, strings.ToLower(filepath.Ext(path)))
}

func hasPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// IsCode reports whether a file's name is that of a module or a shell script.
func IsCode(path string) bool { return hasEnding(path, ".py", ".pyc", ".so", ".sh", ".bash") }

// hasSettingsEnding reports whether a file's name says that it holds settings.
func hasSettingsEnding(path string) bool {
	return hasEnding(path, ".yaml", ".yml", ".json", ".toml", ".ini", ".cfg", ".gin", ".jsonnet", ".env")
}

// isData reports whether a file's name is that of inputs, weights or logs, which are no settings however small.
func isData(path string) bool {
	return hasEnding(path, ".log", ".out", ".err", ".lock", ".pid", ".csv", ".tsv", ".jsonl", ".fasta", ".fa", ".a3m",
		".pdb", ".cif", ".pt", ".pth", ".ckpt", ".pkl", ".pickle", ".npy", ".pem", ".crt", ".key")
}

// isSystemFile reports whether a part's name is that of a file of the operating system, and not of any job.
func isSystemFile(name string) bool {
	if hasPrefix(name, "/proc/", "/sys/", "/dev/", "/run/", "/usr/share/", "/usr/local/cuda") {
		return true
	}
	return hasPrefix(name, "/etc/", "/usr/", "/lib", "/bin/", "/sbin/") && !hasSettingsEnding(name) && !IsCode(name)
}

// isGenerated reports whether a part's name lies in a cache of compiled or copied code.
func isGenerated(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(folder string) bool {
		return hasPrefix(folder, "__pycache__", "torchinductor_", "torch_extensions", ".triton", "transformers_modules")
	})
}

// isPrivate reports whether a part's name lies among the caches and credentials of other tools. A model's own
// settings in the cache of the Hugging Face Hub do not.
func isPrivate(name string) bool {
	if strings.Contains(name, "/models--") {
		return strings.Contains(name, "/.no_exist/")
	}
	hiddenFolder := strings.Contains("/"+filepath.Dir(name), "/.") && filepath.Dir(name) != "."
	hiddenFile := strings.HasPrefix(filepath.Base(name), ".") && !hasSettingsEnding(name)
	return hiddenFolder || hiddenFile || isCredential(strings.ToLower(filepath.Base(name)))
}

// isCredential reports whether a file's name suggests a secret. Even a digest would help to guess a weak one.
func isCredential(name string) bool {
	hasWord := func(word string) bool { return strings.Contains(name, word) }
	isToken := name == "token" || name == "stored_tokens"
	return isToken || slices.ContainsFunc([]string{"secret", "credential", "password"}, hasWord)
}

// IsAgentsTorch reports whether a part is the torch of the agent's own Python, or comes and goes with it. The agent
// announces that with its stack.
func IsAgentsTorch(part proto.Part) bool {
	kind, name := part.Split()
	isTorch := name == "torch" || name == "triton" || hasPrefix(name, "nvidia-", "cuda-", "pytorch-triton")
	return kind == proto.PartPackage && isTorch
}
