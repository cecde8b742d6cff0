package recommend

import (
	"cmp"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/stream"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A view of the registry enters the pipeline here. It goes to package facts, and to package inventory for the GPUs.
// All later steps get what those two make of it.

// Index is all that is kept from one question to the next. The zero value is ready, and safe for concurrent use.
type Index struct {
	facts   facts.Index
	pools   poolCache
	models  models.Cache
	streams stream.Cache
}

// Open returns a source for a view. The caller sets the fields that it needs.
func (x *Index) Open(view registry.View) *Source {
	gpus := &viewedGPUs{view, sync.OnceValue(func() inventory.Pools { return x.pools.describe(view) })}
	return &Source{
		Fleet:   &parts.Fleet{Reader: facts.Reader{View: view, Index: &x.facts}, Inventory: gpus},
		Tools:   models.Tools{Cache: &x.models},
		streams: &x.streams,
	}
}

// viewedGPUs is the parts.Inventory of one view.
type viewedGPUs struct {
	view  registry.View
	pools func() inventory.Pools
}

func (g *viewedGPUs) Pool(origin proto.Origin, model, driver string) cover.Pool {
	return g.pools().Get(origin, model, driver)
}

func (g *viewedGPUs) ListUnreported(origin proto.Origin, model string, now time.Time) (hosts []string) {
	for _, gpu := range inventory.ListUnreported(g.view, now) {
		if gpu.Origin == origin && gpu.Stack.GPU == model {
			hosts = append(hosts, cmp.Or(gpu.Host, string(gpu.ID)))
		}
	}
	return hosts
}

// poolCache keeps the description of the GPUs up to date. The zero value is ready, and safe for concurrent use.
type poolCache struct {
	mu    sync.Mutex // guards pools
	pools inventory.Pools
}

func (c *poolCache) describe(view registry.View) inventory.Pools {
	if len(view.Inventory.GPUs) == 0 && len(view.Inventory.Increases) == 0 {
		return inventory.Pools{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pools = c.pools.Next(view)
	return c.pools
}
