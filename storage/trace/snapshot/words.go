package snapshot

// word is a text that a snapshot is made of. The others are data, and of most of
// them nobody wants to know more than that they are there.
type word uint8

const (
	otherWord word = iota
	wordAction
	wordAddr
	wordAddress
	wordSize
	wordStream
	wordTime
	wordFree
	wordRequested
	wordState
	wordBlocks
	wordTotal
	wordPool
	wordEventPool
	wordAnnotate
	wordType
	wordExpandable
	wordSegments
	wordTraces
	wordSettings
	wordConf
	wordDevice
	wordFrames
	wordHistory
	wordFile
	wordLine
	wordFunction
	wordActive
	wordPending
	wordInactive
	wordSmall
	wordLarge
	wordFirstAction // that of allocator.Alloc; the others follow in order
)

// words are the texts, by their number.
var words = [...]string{
	wordAction: "action", wordAddr: "addr", wordAddress: "address", wordSize: "size", wordStream: "stream", wordTime: "time_us",
	wordFree: "device_free", wordRequested: "requested_size", wordState: "state", wordBlocks: "blocks", wordTotal: "total_size",
	wordPool: "segment_pool_id", wordType: "segment_type", wordExpandable: "is_expandable", wordSegments: "segments",
	wordTraces: "device_traces", wordSettings: "allocator_settings", wordConf: "PYTORCH_CUDA_ALLOC_CONF", wordDevice: "device",
	wordActive: "active_allocated", wordPending: "active_pending_free", wordInactive: "inactive", wordSmall: "small", wordLarge: "large",
	wordEventPool: "pool_id", wordAnnotate: "annotate", wordFrames: "frames", wordFile: "filename", wordLine: "line", wordFunction: "name",
	wordHistory:     "history",
	wordFirstAction: "alloc", "free_requested", "free_completed", "segment_alloc", "segment_free", "segment_map", "segment_unmap", "oom", "snapshot",
}

// wordList maps the texts to their numbers.
func wordList() map[string]word {
	list := make(map[string]word, len(words))
	for i, text := range words {
		if text != "" {
			list[text] = word(i)
		}
	}
	return list
}
