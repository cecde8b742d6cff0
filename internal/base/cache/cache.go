// Package cache keeps values that are costly to make and never change under their
// key, within a limit. The oldest goes first. Start reading at Cache.
package cache

import "sync"

// Limit bounds a cache by the number of its values and by the sum of their weights.
// The caller chooses the unit of weight.
type Limit struct{ Values, Weight int }

// Cache keeps values by key. The zero value is ready and safe for concurrent use.
// What it returns is shared and must not be changed.
type Cache[K comparable, V any] struct {
	mu     sync.Mutex // guards all below
	known  map[K]entry[V]
	order  []K // oldest first
	weight int // of all that are known
}

type entry[V any] struct {
	value  V
	weight int
}

// Get returns the value that is kept under key.
func (c *Cache[K, V]) Get(key K) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, ok := c.known[key]
	return found.value, ok
}

// Put keeps a value unless its key has one, then evicts until the limit holds.
func (c *Cache[K, V]) Put(key K, value V, weight int, most Limit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, again := c.known[key]; again {
		return
	}
	if c.known == nil {
		c.known = make(map[K]entry[V])
	}
	c.known[key], c.order = entry[V]{value, weight}, append(c.order, key)
	c.weight += weight
	for len(c.order) > most.Values || c.weight > most.Weight {
		c.weight -= c.known[c.order[0]].weight
		delete(c.known, c.order[0])
		c.order = c.order[1:]
	}
}

// Load returns the value that is kept under key, or reads and keeps it. An error is
// not kept. Two callers that ask for one key at once may both read.
func (c *Cache[K, V]) Load(key K, most Limit, read func() (value V, weight int, err error)) (V, error) {
	if value, ok := c.Get(key); ok {
		return value, nil
	}
	value, weight, err := read()
	if err == nil {
		c.Put(key, value, weight, most)
	}
	return value, err
}

// Size returns how many values are kept, and their weight together.
func (c *Cache[K, V]) Size() (values, weight int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.known), c.weight
}
