package proto

// MaxOwnSettingsBytes is the most that Meters.OwnSettings holds. All of PyTorch's options together take less.
const MaxOwnSettingsBytes = 1024

// WithOwnSettings returns the cell of a job that sets the allocator up itself, unless the settings are empty.
func (c Cell) WithOwnSettings(conf string) Cell {
	if conf != "" {
		c.Env = c.ProgramEnv()
		c.Env["PYTORCH_CUDA_ALLOC_CONF"] = conf
	}
	return c
}
