package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// MaxTraceback is how much compact text before an error its traceback may take.
const MaxTraceback = 8 << 10

var (
	// loading are frames that only the loading of weights has, and the usual
	// lines that move a whole model to the card.
	loading = lazyregexp.New(`load_state_dict|from_pretrained|_load_pretrained_model|load_checkpoint|load_model|torch\.load\(|safe_open\(|load_file\(|` +
		`model\.(?:to|cuda|half|float|bfloat16)\(`)
	// starting are calls that a library makes once, when it is first used.
	starting = []string{"cublascreate", "cudnncreate", "solverdncreate", "cusparsecreate", "hipblascreate", "cublasltcreate", "miopencreate"}
	// oldBuild says that the library has no code for this card.
	oldBuild = []string{"nokernelimageisavailable", "nobinaryforgpu", "notcompatiblewiththecurrentpytorchinstallation", "devicekernelimageisinvalid"}
)

// lastTraceback returns the frames that end a text, or "".
func lastTraceback(before string) string {
	before = before[max(0, len(before)-MaxTraceback):]
	if start := strings.LastIndex(before, "traceback(mostrecentcalllast)"); start >= 0 {
		return before[start:]
	}
	return ""
}

// whereSentence looks at the traceback that leads to an allocator's sentence.
// Without one nothing is said: a log mentions loading in many other places.
func whereSentence(frames string) Where {
	innermost := ""
	if i := strings.LastIndex(frames, `file"`); i >= 0 {
		innermost = frames[i:]
	}
	switch {
	case loading().MatchString(frames):
		return AtLoading
	case hasAny(innermost, []string{"/optim/", `\optim\`, "optimizer.step(", "opt.step("}):
		return InOptimizer
	case hasAny(frames, []string{"backward(", "training_step", "train_step", "trainer.train(", "trainer.fit(", "train_one_epoch"}):
		return InTraining
	case hasAny(frames, []string{"esmfold.py"}):
		return InESMFold
	}
	return ""
}

// whereKind looks at a text in which no number counts.
func whereKind(kind string, f Folded) Where {
	switch {
	case kind == KindEnvFault && f.Has(oldBuild...):
		return InOldBuild
	case kind == KindEnvFault && f.Has("cudadrivererror:", "cudaerror:unknownerror"):
		return InDriver
	case kind == KindMaybe && failedToListProcesses(f) && isNVMLBroken(f):
		return WithoutNVML
	case kind == KindMaybe && failedToListProcesses(f):
		return InErrorMessage
	case kind == KindMaybe && failedInCompiledCode(f):
		return InCompiledCode
	case kind == KindNoSize && refusedByAsyncBackend(f):
		return InAsyncBackend
	case (kind == KindMaybe || kind == KindNoSize) && f.Has(starting...):
		return AtFirstUse
	case kind == KindNoSize && (f.Has(noSizeWords...) || deviceError().MatchString(f.Compact)):
		return InDriver
	}
	return ""
}
