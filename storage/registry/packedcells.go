package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// packCellsFrom is the number of cells from which a sweep's command has them packed. A smaller one takes some
// milliseconds to read anyway.
const packCellsFrom = 1000

// PackedCells holds the cells of a large sweep without repeating what they share. Each coordinator reads a command
// before it can apply the next, and 100,000 whole cells are 20 MB of JSON.
type PackedCells struct {
	// Settings are the distinct cells that are left when length and batch size are set to 0.
	Settings []proto.Cell `json:"settings"`
	// Cells has three numbers for each cell: an index into Settings, the length, and the batch size.
	Cells []int `json:"cells"`
}

const numbersPerCell = 3

func packCells(cells []proto.Cell) *PackedCells {
	packed := &PackedCells{Cells: make([]int, 0, numbersPerCell*len(cells))}
	indexOf := map[proto.CellID]int{}
	for _, cell := range cells {
		settings := cell
		settings.SeqLen = 0
		settings.Batch = 0

		id := settings.ID()
		index, isKnown := indexOf[id]
		if !isKnown {
			index = len(packed.Settings)
			indexOf[id] = index
			packed.Settings = append(packed.Settings, settings)
		}
		packed.Cells = append(packed.Cells, index, cell.SeqLen, cell.Batch)
	}
	return packed
}

// unpack returns nil if the numbers do not fit the settings. A sweep without cells is refused.
func (p *PackedCells) unpack() []proto.Cell {
	if len(p.Cells)%numbersPerCell != 0 {
		return nil
	}

	cells := make([]proto.Cell, 0, len(p.Cells)/numbersPerCell)
	for numbers := range slices.Chunk(p.Cells, numbersPerCell) {
		index := numbers[0]
		if index < 0 || index >= len(p.Settings) {
			return nil
		}
		cell := p.Settings[index]
		cell.SeqLen = numbers[1]
		cell.Batch = numbers[2]
		cells = append(cells, cell)
	}
	return cells
}

// unpacked returns the command with its cells in Cells.
func (cmd *AddSweep) unpacked() *AddSweep {
	if cmd == nil || cmd.Packed == nil {
		return cmd
	}

	plain := *cmd
	plain.Cells = cmd.Packed.unpack()
	plain.Packed = nil
	return &plain
}

func requestPackedCells(c *Command, _ View) {
	if c.AddSweep != nil && len(c.AddSweep.Cells) >= packCellsFrom {
		add := edit(&c.AddSweep)
		add.Packed = packCells(add.Cells)
		add.Cells = nil
	}
}

func hasPackedCells(c Command) bool {
	isPacked := func(add *AddSweep) bool { return add != nil && add.Packed != nil }
	return isPacked(c.AddSweep) || isPacked(c.jobs().Sweep)
}

func unpackCells(c *Command) {
	c.AddSweep = c.AddSweep.unpacked()
	if c.UpdateJobs != nil {
		jobs := edit(&c.UpdateJobs)
		jobs.Sweep = jobs.Sweep.unpacked()
	}
}
