package jobspec

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// MaxShards is more than any card is divided into.
const MaxShards = 1024

// fillSlurm writes the lines of a batch script.
func (b *builder) fillSlurm() error {
	switch {
	case b.o.Card.Usable == 0 && (b.o.Shards > 0 || b.r.QuotaKind == proto.QuotaProcess):
		return errors.New("the card's total memory is not known: give --card-memory")
	case b.o.Shards > 0:
		bytes, err := reserveOf(b.r)
		if err != nil {
			return err
		}
		b.Comments = append(b.Comments, fmt.Sprintf("%s of the card's %s, CUDA context included; Slurm counts shards but does not enforce them", bytes.InMiB(), b.o.Card.Usable.InMiB()))
		b.Gres = fmt.Sprintf("shard:%d", countParts(bytes, b.o.Card.Usable, b.o.Shards))
	case b.r.QuotaKind == proto.QuotaProcess:
		b.Comments = append(b.Comments, "assumes 100 MPS units per GPU in gres.conf; Slurm limits the job's share of threads, not its memory")
		b.Gres = fmt.Sprintf("mps:%d", countParts(b.r.Quota, b.o.Card.Usable, 100))
	default:
		b.Gres = fmt.Sprintf("gpu:%d", b.GPUs)
	}
	if b.r.QuotaKind == proto.QuotaDevice {
		b.VarNotes = []string{"Slurm cannot limit GPU memory (--mem-per-gpu is host memory): a device quota needs a MIG slice or a whole card"}
		return nil
	}
	b.VarNotes = []string{"--mem-per-gpu limits only host memory; to limit GPU memory:"}
	return b.setLimit()
}

// reserveOf is what the run takes of the card: what a scheduler that counts memory
// must count.
func reserveOf(r answer.Recommendation) (proto.Bytes, error) {
	if r.Reserve > 0 {
		return r.Reserve, nil
	}
	if r.QuotaKind != proto.QuotaAllocator {
		return r.Quota, nil
	}
	if r.Outside == 0 {
		return 0, errors.New("shards cannot be counted, because the memory that the process uses outside the allocator is not known: sweep this workload, or leave out --shards-per-gpu")
	}
	return r.Quota + r.Outside + 16*proto.MiB, nil
}

// countParts is how many of n parts of a whole hold some bytes.
func countParts(bytes, whole proto.Bytes, n int) int64 {
	return int64((bytes*proto.Bytes(n) + whole - 1) / whole)
}
