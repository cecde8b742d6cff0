package virtualgpu

import (
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

//go:embed c/*.c c/*.h oomfleet_virtual/*.py
var sources embed.FS

const (
	pythonPackage = "oomfleet_virtual"
	hookFolder    = "oomfleet_virtual_hook"
	nvmlFolder    = "nvml"

	// The source is C23. It is compiled beside the job's CUDA, which may need a GCC that knows C23 only as gnu2x.
	compilerFlags = " -std=gnu2x -O1 -fPIC -fvisibility=hidden -pthread"
)

// installation is the embedded source, unpacked into the user's cache.
type installation struct {
	cache    string
	compiler string // with its flags
}

// install unpacks the source and compiles NVML and nvidia-smi, unless the cache has this version already.
// The stand-in for CUDA depends on the job's torch, so build.py compiles it later.
func install(ctx context.Context) (installation, error) {
	compiler, err := findCompiler()
	if err != nil {
		return installation{}, err
	}
	root, err := os.UserCacheDir()
	if err != nil {
		return installation{}, fmt.Errorf("find a cache folder for the virtual GPU: %w; set XDG_CACHE_HOME", err)
	}
	i := installation{filepath.Join(root, "oomfleet", "virtual-gpu", hashSources()), compiler + compilerFlags}
	if _, err := os.Stat(i.cache); err == nil {
		return i, nil
	}
	// Several agents may start at once, so each builds in a folder of its own and renames it.
	draft := fmt.Sprintf("%s.%d", i.cache, os.Getpid())
	defer os.RemoveAll(draft)
	if err := unpack(draft); err != nil {
		return i, fmt.Errorf("unpack the virtual GPU: %w; XDG_CACHE_HOME names another folder for it", err)
	}
	for name, arguments := range map[string]string{
		"libnvidia-ml.so.1": "-shared -Wl,-soname,libnvidia-ml.so.1 nvml.c machine.c",
		"nvidia-smi":        "smi.c machine.c",
	} {
		words := append(strings.Fields(i.compiler+" "+arguments), "-o", filepath.Join(draft, nvmlFolder, name))
		compile := exec.CommandContext(ctx, words[0], words[1:]...)
		compile.Dir = filepath.Join(draft, pythonPackage, "c")
		if output, err := compile.CombinedOutput(); err != nil {
			return i, fmt.Errorf("compile the virtual GPU with %s: %w; name another C compiler in CC\n%.2000s", words[0], err, output)
		}
	}
	if err := os.Rename(draft, i.cache); err != nil && !errors.Is(err, fs.ErrExist) {
		return i, fmt.Errorf("install the virtual GPU: %w", err)
	}
	return i, nil
}

func findCompiler() (string, error) {
	if named := strings.TrimSpace(os.Getenv("CC")); named != "" {
		return named, nil
	}
	for _, name := range []string{"cc", "gcc", "clang"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("the virtual GPU needs a C compiler: install gcc (on Debian, `apt install gcc libc6-dev`), or name one in CC")
}

// hashSources names this version of the source on this kind of processor; a home folder may be shared.
func hashSources() string {
	hash := sha256.New()
	names, _ := fs.Glob(sources, "*/*") // the pattern is valid
	for _, name := range names {
		text, _ := sources.ReadFile(name) // it is embedded
		fmt.Fprintln(hash, name, len(text))
		hash.Write(text)
	}
	return fmt.Sprintf("%s-%.8x", runtime.GOARCH, hash.Sum(nil))
}

func unpack(folder string) error {
	python := filepath.Join(folder, pythonPackage)
	return errors.Join(
		os.CopyFS(folder, sources),
		os.Rename(filepath.Join(folder, "c"), filepath.Join(python, "c")),
		os.Mkdir(filepath.Join(folder, nvmlFolder), 0o755),
		os.Mkdir(filepath.Join(folder, hookFolder), 0o755),
		os.Rename(filepath.Join(python, "hook.py"), filepath.Join(folder, hookFolder, "sitecustomize.py")))
}
