package jobspec

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// MaxShards is more than any card is divided into.
const MaxShards = 1024

// fillSlurm writes the lines of a batch script.
func (b *builder) fillSlurm() error {
	switch {
	case b.o.Shards > 0:
		bytes, err := reserveOf(b.r)
		if err != nil {
			return err
		}
		if b.o.Card.Usable == 0 {
			return errors.New("the card's total is not known from any run: give --card-memory")
		}
		b.Comments = append(b.Comments, fmt.Sprintf("%s of the card's %s, context and modules included; Slurm counts shards and limits nothing", mib(bytes), mib(b.o.Card.Usable)))
		b.Gres = fmt.Sprintf("shard:%d", countParts(bytes, b.o.Card.Usable, b.o.Shards))
	case b.r.QuotaKind == proto.QuotaProcess:
		if b.o.Card.Usable == 0 {
			return errors.New("the card's total is not known from any run: give --card-memory")
		}
		b.Comments = append(b.Comments, "of 100 that gres.conf gives a GPU; Slurm turns it into a share of threads, not of memory")
		b.Gres = fmt.Sprintf("mps:%d", countParts(b.r.Quota, b.o.Card.Usable, 100))
	default:
		b.Gres = fmt.Sprintf("gpu:%d", b.GPUs)
	}
	if b.r.QuotaKind == proto.QuotaDevice {
		b.VarNotes = []string{"nothing in Slurm limits memory on the card (--mem-per-gpu is host memory): a device quota needs a slice or card of its own"}
		b.setVars(b.r.Env)
		return nil
	}
	b.VarNotes = []string{"--mem-per-gpu is host memory and limits nothing on the card; this does:"}
	return b.setLimit()
}

// reserveOf is what the run takes of the card: what a scheduler that counts memory
// must count.
func reserveOf(r quota.Recommendation) (proto.Bytes, error) {
	if r.Card > 0 {
		return r.Card, nil
	}
	if r.QuotaKind != proto.QuotaAllocator { // an older coordinator names no card_bytes
		return r.Quota, nil
	}
	if r.Outside == 0 {
		return 0, errors.New("no recording says what a process holds outside the allocator, so its share of the card is not known: record one, or leave shards out")
	}
	return r.Quota + r.Outside + 16*proto.MiB, nil
}

// countParts is how many of n parts of a whole hold some bytes.
func countParts(bytes, whole proto.Bytes, n int) int64 {
	return int64((bytes*proto.Bytes(n) + whole - 1) / whole)
}
