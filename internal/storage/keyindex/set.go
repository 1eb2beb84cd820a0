package keyindex

import (
	"cmp"
	"iter"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// DefaultMemoryBytes is the memory for loaded indexes. It holds the filters of about 18 million records. Other filters
// are read from their files, which is enough for several billion.
const DefaultMemoryBytes = 64 << 20

// maxSearches is how many searches run at a time. Each takes a few MiB at most.
const maxSearches = 8

// Options configure a Set.
type Options struct {
	Codecs *record.Codecs
	// Logs yields the broker's logs, and whether it leads each. Only leaders index sealed segments without a search.
	Logs iter.Seq2[*commitlog.Log, bool]
	// IsWanted reports whether a log is indexed before its first search.
	IsWanted func(*commitlog.Log) bool
	// MemoryBytes limits the loaded indexes. 0 means DefaultMemoryBytes.
	MemoryBytes int64
	Logger      *slog.Logger
	Registerer  prometheus.Registerer
}

// Set has the key indexes of a node's logs. It is safe for concurrent use.
type Set struct {
	codecs     *record.Codecs
	cache      *cache
	background *background
	searches   chan struct{} // has a value for each one that runs
	readBytes  prometheus.Counter
}

// New returns a Set, which needs Run.
func New(o Options) *Set {
	c := &cache{limit: cmp.Or(o.MemoryBytes, DefaultMemoryBytes), entries: map[commitlog.KeyFile]*entry{}}
	s := &Set{
		codecs:     o.Codecs,
		cache:      c,
		background: newBackground(o, c),
		searches:   make(chan struct{}, maxSearches),
		readBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "klamm_key_lookup_read_bytes_total",
			Help: "Bytes of batches that lookups by key have read.",
		}),
	}

	memory := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "klamm_key_index_memory_bytes",
		Help: "Memory of the loaded key indexes.",
	}, func() float64 { return float64(c.size()) })

	pending := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "klamm_key_index_pending_partitions",
		Help: "Partitions whose key index is being built, or waits for that.",
	}, func() float64 { return float64(s.background.pending()) })

	o.Registerer.MustRegister(s.readBytes, memory, pending)
	return s
}
