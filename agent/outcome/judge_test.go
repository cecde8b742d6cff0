package outcome

import (
	"fmt"
	"testing"
)

func TestRoundedSizesDoNotProveThatTheCardHadRoom(t *testing.T) {
	const message = "CUDA out of memory. Tried to allocate %s. GPU 0 has a total capacity of 47.53 GiB of which %s is free. " +
		"Including non-PyTorch memory, this process has 45.92 GiB memory in use. %sOf the allocated memory 43.94 GiB is allocated by PyTorch, " +
		"and 650.31 MiB is reserved by PyTorch but unallocated."
	for _, c := range []struct{ tried, free, cap, want string }{
		{"1.20 GiB", "1.22 GiB", "", KindOOM},
		{"1020.00 MiB", "1.01 GiB", "", KindOOM},
		{"1.20 GiB", "1.40 GiB", "", KindFreeExceedsTried},
		{"200.00 MiB", "221.00 MiB", "", KindOOM},
		{"1.20 GiB", "1.20 GiB", "47.00 GiB allowed; ", KindOOM},
		{"1.20 GiB", "1.20 GiB", "45.00 GiB allowed; ", KindAtCap},
	} {
		if got := Read(fmt.Sprintf(message, c.tried, c.free, c.cap)).Kind; got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
