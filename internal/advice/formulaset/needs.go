package formulaset

import (
	"bytes"
	"encoding/json"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Need is what one size needs inside the allocator. A fit stores these with its formulas for the cap, so that any
// coordinator can tell without a replay whether a formula is too low.
type Need struct {
	Size
	// Bytes is its boundary, raised by the share by which check runs have missed. Cap is its quota's.
	Bytes, Cap proto.Bytes
	// Excess is the part of both that was added for a high run.
	Excess proto.Bytes
}

// storedModel is the Model of a formula for the cap. Older builds store its needs without reading them.
type storedModel struct {
	proto.LimitModel
	// Needs has the length, the batch size, and then Bytes, Cap and Excess in MiB.
	Needs [][5]int64 `json:"needs,omitempty"`
}

// EncodeModel returns the Model of a formula for a cap or a reserve.
func EncodeModel(model proto.LimitModel, needs []Need) (json.RawMessage, error) {
	inMiB := func(amount proto.Bytes) int64 { return int64(amount.RoundUp(proto.MiB) / proto.MiB) }
	rows := lists.Map(needs, func(n Need) [5]int64 {
		return [5]int64{int64(n.SeqLen), int64(n.Batch), inMiB(n.Bytes), inMiB(n.Cap), inMiB(n.Excess)}
	})
	return json.Marshal(storedModel{model, rows})
}

// ReadNeeds returns the needs that were stored with a formula for the cap.
func ReadNeeds(c proto.Coefficients) []Need {
	var model storedModel
	if json.Unmarshal(c.Model, &model) != nil {
		return nil
	}
	return lists.Map(model.Needs, func(row [5]int64) Need {
		return Need{
			Size:   Size{SeqLen: int(row[0]), Batch: int(row[1])},
			Bytes:  proto.Bytes(row[2]) * proto.MiB,
			Cap:    proto.Bytes(row[3]) * proto.MiB,
			Excess: proto.Bytes(row[4]) * proto.MiB,
		}
	})
}

// WithoutNeeds returns a formula as answers show it. Its needs are only for the fleet that has measured them.
func WithoutNeeds(c proto.Coefficients) proto.Coefficients {
	if c.Target != proto.TargetCap || !bytes.Contains(c.Model, []byte(`"needs"`)) {
		return c
	}
	if model, err := EncodeModel(c.LimitModel(), nil); err == nil {
		c.Model = model
	}
	return c
}
