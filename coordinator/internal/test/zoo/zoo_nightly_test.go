//go:build nightly

package zoo

import (
	"os"
	"strconv"
	"testing"
)

func TestZooWithManyJobs(t *testing.T) {
	const jobs = 400
	first, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // 0 if it is not set
	playZoo(t, first, jobs)
}
