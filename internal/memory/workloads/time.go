package workloads

import "math"

// timeModel holds the seconds that each part of an ESMFold run takes.
type timeModel struct {
	// Once in a run: the language model and the output heads.
	Start          float64 `json:"start"`
	Residue        float64 `json:"residue"`
	ResidueFloat32 float64 `json:"residue_float32"`
	Pair           float64 `json:"pair"`
	// In each pass, outside the blocks.
	Pass float64 `json:"pass"`
	// In each block, for Python to launch the kernels.
	Launch      float64 `json:"launch"`
	LaunchChunk float64 `json:"launch_chunk"`
	// In each block, for the GPU to run them.
	BlockResidue float64 `json:"block_residue"`
	BlockPair    float64 `json:"block_pair"`
	BlockTriple  float64 `json:"block_triple"`
	BlockChunk   float64 `json:"block_chunk"`
}

// Seconds estimates the forward time on the GPU that the model was timed on, in a process
// that has folded before and does not use TF32. It is 0 for ESMFold2, whose time has no model.
func (m *Model) Seconds(seqLen, batch, chunk int) float64 {
	c := m.process.Seconds
	if c == nil {
		return 0
	}
	length, residues, chunks, perResidue := float64(seqLen), float64(seqLen)*float64(batch), 1.0, c.Residue
	if chunk > 0 {
		chunks = math.Ceil(residues / float64(chunk))
	}
	if m.float32 {
		perResidue = c.ResidueFloat32
	}
	python := c.Launch + chunks*c.LaunchChunk
	gpu := residues*(c.BlockResidue+length*(c.BlockPair+length*c.BlockTriple)) + chunks*c.BlockChunk
	// The two work at the same time, so the slower one decides: the 8-norm is a smooth maximum.
	block := math.Sqrt(math.Sqrt(math.Hypot(python*python*python*python, gpu*gpu*gpu*gpu)))
	return c.Start + residues*(perResidue+length*c.Pair) + float64(m.passes)*(c.Pass+float64(m.blocks)*block)
}
