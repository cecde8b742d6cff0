package jobwatch

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/proto"
)

// Weights are too large to read again and again, and new values of the same shapes need the same memory. So only their
// size is watched. Any large binary file may hold them, unless its name says otherwise.

const (
	minWeightsBytes = 1 << 20
	// sniffedBytes at the start of a file tell whether it is text.
	sniffedBytes = 8 << 10

	// onlyWeights are the names of nothing else, and oftenWeights may also be those of data.
	onlyWeights  = "*.safetensors *.gguf *.onnx *.ckpt *.distcp *.pth.tar *.pt.tar *model*-of-*"
	oftenWeights = "*.pt *.pth *.bin *.npz *.h5 *.msgpack"
	tables       = "*.parquet *.arrow *.feather *.orc *.avro *.sqlite* *.db *.duckdb *.mdb *.xls* *.tfrecord* *.h5ad " +
		"*.csv* *.tsv* *.json* *.txt* *.log* *.fa *.fa.* *.fasta* *.fastq* *.bam *.a3m* *.pdb* *.cif* *-ubyte*"
	media = "*.jpg *.jpeg *.png *.webp *.gif *.bmp *.tif* *.nii* *.dcm *.pdf *.ttf *.otf " +
		"*.wav *.flac *.mp3 *.ogg *.m4a *.mp4 *.avi *.mkv *.mov *.webm"
	// cachedDataSets are the folders in which Hugging Face's hub keeps them.
	cachedDataSets = "datasets--*"
)

func sizePart(name string) proto.Part { return proto.NewPart(proto.PartSize, name) }

// describeSize rounds up to MiB, since two checkpoints of one model differ by some bytes in what else they hold.
func describeSize(path string) string {
	if !isFile(path) {
		return proto.PartMissing
	}
	return fmt.Sprintf("%d MiB", (stampOf(path).size+minWeightsBytes-1)/minWeightsBytes)
}

func isLarge(path string) bool { return isFile(path) && stampOf(path).size >= minWeightsBytes }

func (c *collector) isNamedLikeWeights(name string) bool {
	return is(onlyWeights, filepath.Base(name)) && isLarge(c.Place.resolve(name))
}

func mayHoldWeights(name, path string) bool {
	file := filepath.Base(name)
	isOthers := is(system, name) || is(secrets, name) || is(cachedDataSets, name)
	switch {
	case !isLarge(path) || isOthers:
		return false
	case is(onlyWeights+" "+oftenWeights, file):
		return true
	case is(tables+" "+media, file), is(caches, name) && !is(cachedModels, name):
		return false
	}
	return !mayHoldSettings(path) && isBinaryData(path)
}

// isBinaryData reports whether a file is neither text nor a program.
func isBinaryData(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // nothing was written
	start, _ := io.ReadAll(io.LimitReader(f, sniffedBytes))
	wholeLines := start[:bytes.LastIndexByte(start, '\n')+1]
	isText := !bytes.Contains(start, []byte{0}) && utf8.Valid(wholeLines)
	return !isText && !bytes.HasPrefix(start, []byte("\x7fELF"))
}

// addWeights adds a file to the parts, unless the job has written it. torch.save and safetensors write in native code,
// which only the file's time shows. It returns why the file is left out, if it is.
func (c *collector) addWeights(name string, u use, hasChanged bool) (why string) {
	switch {
	case u.wrote && hasChanged:
		c.outputs[sizePart(name)] = ""
		return "output"
	case hasChanged:
		return "written or downloaded during the run"
	}
	c.sources[sizePart(name)] = []string{c.Place.resolve(name)}
	return ""
}

// noteTestedWeights takes a file of weights that the job has only tested for one that native code has read, as
// torch.jit.load does.
func (c *collector) noteTestedWeights() {
	for _, l := range c.noted.looks {
		isTestedFile := l.kind == testedPath && l.size >= minWeightsBytes
		if isTestedFile && is(onlyWeights+" *.pt", filepath.Base(l.path)) {
			c.noted.note(l.path, use{read: true})
		}
	}
}
