package trace

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"regexp"
)

// htmlHead is how far into a page its snapshot may begin.
const htmlHead = 64 << 10

func isHTML(head []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(head, " \t\r\n\ufeff"), []byte("<"))
}

// openHTML reads the snapshot that torch.cuda._memory_viz embeds in its pages.
func openHTML(f *io.SectionReader, device int) (*Recording, error) {
	head := make([]byte, htmlHead)
	n, _ := f.ReadAt(head, 0) // most pages are longer, some are not
	found := regexp.MustCompile(`"base64":\s*"`).FindIndex(head[:n])
	if found == nil {
		return nil, fmt.Errorf("%w: an HTML page without a PyTorch snapshot in it: use the pickle file of torch.cuda.memory._dump_snapshot", ErrFormat)
	}
	// The decoder fails at the closing quote, but the pickle has ended by then.
	start := int64(found[1])
	decode := func() io.Reader {
		return base64.NewDecoder(base64.StdEncoding, io.NewSectionReader(f, start, f.Size()-start))
	}
	return ofSnapshot(decode(), decode(), device)
}
