package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// InspectMachine names the cards that so many agents would take, with their free memory, the driver and torch.
// It returns an error if that torch cannot drive one of them.
func InspectMachine(ctx context.Context, out io.Writer, python, pythonPath string, agents int) error {
	var cards []probe.Identity
	var uuids []string
	for _, which := range listCardsOf(agents) {
		card, id, err := gpu.Open(which)
		if err != nil {
			return err
		}
		sample, _ := card.Sample() // Open has read the memory, so only the list of processes can be missing
		card.Close()
		fmt.Fprintf(out, "%s, %d of %d MiB free, driver %s\n",
			id.GPU, sample.Free/proto.MiB, id.Total/proto.MiB, id.Driver)
		cards = append(cards, id)
		uuids = append(uuids, id.UUID)
	}
	extra := []string{"CUDA_VISIBLE_DEVICES=" + strings.Join(uuids, ",")}
	if pythonPath != "" {
		extra = append(extra, "PYTHONPATH="+pythonPath)
	}
	torch, err := child.InspectTorch(ctx, python, os.Environ(), extra)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "torch %s in %s\n", torch.Version, python)
	for device, card := range cards {
		if err := torch.Check(device, card); err != nil {
			return err
		}
	}
	return nil
}

// listCardsOf returns what gpu.Open takes for the card of each agent. Under CUDA_VISIBLE_DEVICES it has only the
// first, since only that variable's first entry can be opened as CUDA numbers it.
func listCardsOf(agents int) (cards []string) {
	_, restricted := os.LookupEnv("CUDA_VISIBLE_DEVICES")
	if agents <= 1 || restricted {
		return []string{""}
	}
	for index := range agents {
		cards = append(cards, strconv.Itoa(index))
	}
	return cards
}
