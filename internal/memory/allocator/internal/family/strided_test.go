package family

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// convLayer is a convolution or a pool, with the bytes of its output for each position.
type convLayer struct{ kernel, stride, padding, bytes int }

// convnet returns the sizes that a forward pass allocates: each layer's output, and then a workspace
// for its input, its output and its filter.
func convnet(layers []convLayer, sides, side, batch int) (sizes []int64) {
	positions := func(side int) int { return int(monomial{sides, 1}.value(cell{seqLen: side, batch: batch})) }
	input := 12 * positions(side)
	sizes = append(sizes, int64(input))
	for _, l := range layers {
		side = (side+2*l.padding-l.kernel)/l.stride + 1
		output := l.bytes * positions(side)
		sizes, input = append(sizes, int64(output), int64(input+output+9000*l.kernel+1)), output
	}
	return sizes
}

func recordConvnet(sizes []int64) (events []Event) {
	for i, size := range sizes {
		e := Event{Action: caching.Alloc, Addr: uint64(i+1) << 40, Size: size}
		if events = append(events, e); i > 0 && i%2 == 0 {
			e.Action = caching.FreeRequested
			events = append(events, e, Event{Action: caching.FreeCompleted, Addr: e.Addr, Size: size})
		}
	}
	return events
}

func TestConvolutionsArePredictedToTheByte(t *testing.T) {
	for name, net := range map[string]struct {
		layers []convLayer
		sides  int
	}{
		"padded":   {[]convLayer{{7, 2, 3, 256}, {3, 2, 1, 256}, {3, 1, 1, 1024}, {3, 2, 1, 2048}}, 2},
		"unpadded": {[]convLayer{{11, 4, 2, 384}, {3, 2, 0, 384}, {5, 1, 0, 1024}}, 2},
		"sound":    {[]convLayer{{10, 5, 0, 2048}, {3, 2, 0, 2048}}, 1},
		"cubes":    {[]convLayer{{3, 1, 0, 16}, {3, 3, 0, 64}}, 3},
	} {
		var recordings []Recording
		for i, side := range []int{128, 192, 256, 320, 131, 145, 166, 187, 202, 229, 253, 274, 300, 311} {
			batch := []int{16, 2, 5}[i%3]
			recordings = append(recordings, Recording{SeqLen: side, Batch: batch, Events: recordConvnet(convnet(net.layers, net.sides, side, batch))})
		}
		built, err := new(Family).WithRecordings(recordings, nil)
		if err != nil {
			t.Fatal(name, err)
		}
		var stored Family
		if text, err := json.Marshal(built); err != nil || json.Unmarshal(text, &stored) != nil {
			t.Fatalf("%s: the model cannot be stored and read: %v", name, err)
		}
		for side := 128; side <= 320; side++ {
			program, err := stored.At(side, 7, 0)
			if err != nil {
				t.Fatal(name, err)
			}
			want := convnet(net.layers, net.sides, side, 7)
			steps, sizes := caching.ShapeOf(program)
			for i, size := range sizes {
				if steps[i].Kind != caching.OpAlloc {
					continue
				}
				if size != want[0] {
					t.Fatalf("%s at side %d: an allocation has %d bytes, want %d", name, side, size, want[0])
				}
				want = want[1:]
			}
		}
	}
}

// A few runs leave a choice of strides and offsets for the deep layers, such as 17 in place of 16.
func TestFewRunsNeverGiveTooSmallAFeatureMap(t *testing.T) {
	same, pool := convLayer{3, 2, 1, 256}, convLayer{2, 2, 0, 256}
	for name, layers := range map[string][]convLayer{
		"padded":                   {same, same, same, same, same},
		"padded, and then pooling": {same, same, pool, pool, pool},
		"patches":                  {{14, 14, 0, 256}},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		for range 100 {
			sides := []int{160, 224, 299, 384}
			for range 6 {
				sides = append(sides, 160+random.IntN(225))
			}
			fits := make([]sizeFit, len(layers))
			for _, side := range sides {
				for i, sizes := 0, convnet(layers, 2, side, 4); i < len(fits); i++ {
					fits[i].cells, fits[i].sizes = append(fits[i].cells, cell{side, 4, 0}), append(fits[i].sizes, sizes[1+2*i])
				}
			}
			for i, shape := range fitStrided(fits, nil) {
				if shape == nil && fits[i].countPerInput() >= fewestSides {
					t.Fatalf("%s, run at %v: layer %d has no shape", name, sides, i)
				}
				for side := 160; shape != nil && side <= 384; side++ {
					if got, want := shape.at(cell{side, 4, 0}), convnet(layers, 2, side, 4)[1+2*i]; got < want {
						t.Fatalf("%s, run at %v: layer %d has %d bytes at side %d, want %d", name, sides, i, got, side, want)
					}
				}
			}
		}
	}
}

func TestSizesWithoutAPatternGetNoStride(t *testing.T) {
	var s samples
	for i, side := range []int{128, 131, 166, 192, 229, 256, 300, 320} {
		s.cells, s.sizes = append(s.cells, cell{side, 4, 0}), append(s.sizes, int64(4096*side+1<<16*(i*i%5)))
	}
	if found := fitStrided([]sizeFit{{samples: s, quality: fitGuessed}}, nil)[0]; found != nil {
		t.Errorf("found %+v", found)
	}
	if _, err := (&sizeDoc{Strided: &strided{Terms: []stridedTerm{{featureMap{Sides: 2}, 4}}}}).polynomial(); err == nil {
		t.Error("a stride of 0 was read")
	}
}
