package commitlog

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// DirOptions configure a log directory. The zero value suits a broker.
type DirOptions struct {
	// Logger logs what happens to the directory; nil means slog.Default.
	Logger *slog.Logger
	// Registerer registers the metrics; nil means none.
	Registerer prometheus.Registerer
	// ClusterID and NodeID say who must own the directory. With an empty ClusterID, anybody
	// may.
	ClusterID string
	NodeID    int32
	// WALDir is a directory on another volume for the write-ahead log; empty means the log directory.
	WALDir string
	// WALSharers is how many log directories have the same WALDir; 0 means 1.
	WALSharers int
	// WALFileBytes is the size of the write-ahead log's files, of which it then has three; 0 means that they grow with the load.
	WALFileBytes int64
	// WALReplayOnly creates no new log in WALDir. It is for tools, which do not stop the directory cleanly.
	WALReplayOnly bool
	// WithoutWAL reports whether the directory may open although the separate write-ahead log with that id is lost; nil means
	// no. See Dir.LostWAL.
	WithoutWAL func(id string) bool
	// Flushers is how many fsyncs may run at a time; 0 means 4.
	Flushers int
	// SyncAllMin is the number of dirty logs from which one syncfs replaces an fdatasync for
	// each; 0 means 8. Measured on ext4 with 4 KB dirty in each log, one round took this many
	// us with syncfs, and with four fdatasyncs at a time: 1 log 155 and 124, 4 logs 204 and
	// 390, 8 logs 377 and 527, 16 logs 373 and 1,093, 128 logs 1,719 and 14,804, 500 logs
	// 27,814 and 47,081 (BenchmarkDirtyLogs).
	SyncAllMin int
	// TailCache keeps the newest records of logs for their readers; nil means one of 16 MiB.
	TailCache *TailCache
	// Indexes is the memory budget for indexes and aborted transactions; nil means one of DefaultIndexBytes.
	Indexes *IndexCache
	// Devices has the schedulers, which directories on one device have to share; nil means that there is no other directory.
	Devices *iosched.Devices
	// CheckpointBytes is how much is appended to a log before the journal is updated, and so
	// about how much is read after a crash; 0 means 64 MiB. For logs of the page-cache class
	// it is four times as much.
	CheckpointBytes int64
	// MinFree is how many bytes must be free for appends to be accepted; 0 means 64 MiB, or
	// 1 % of a smaller disk; negative means any.
	MinFree int64
	// BallastBytes is the size of a file that is removed when the disk is full, so that the
	// journal can still be written; 0 means 4 MiB, negative means no file.
	BallastBytes int64
	// ReserveBytes is what a Reserved log allocates for each segment; 0 means 1 MiB, negative
	// means nothing.
	ReserveBytes int64
	// RetentionCheckInterval is the time between two checks of retention; 0 means 5 minutes
	// (log.retention.check.interval.ms).
	RetentionCheckInterval time.Duration
	// MaxOpenSealed is how many sealed segments are kept open for readers; 0 means 512.
	MaxOpenSealed int
	// HeapProducers is how many producers without an open transaction a log keeps in the heap, unless more are active; 0 means
	// 4,096. The others are in files.
	HeapProducers int
	// NoPreallocation keeps files exactly as long as their batches.
	NoPreallocation bool
	// Processors returns the time of the machine's processors; nil means that they have time to spare.
	Processors func() disk.ProcessorTime
	// Now is the clock of the machine; nil means time.Now. Only what outlives the process depends on it.
	Now func() time.Time

	hooks hooks
	hot   int64 // bytes appended that make a log busy; 0 means 16 KiB
	small int   // size up to which appends go there; 0 means maxSmall
	// recent is how many bytes are appended to a log between two of its units in klamm.recent; 0
	// means 1 MiB.
	recent int64

	indexInterval int64 // replaces Options.IndexIntervalBytes, and may be smaller than minIndexInterval
	sample        int64 // see summaryfile.Files; 0 means the default

	prefill     prefillPolicy // the zero value means defaultPrefill
	compressWAL bool          // whatever the load is
}

// defaultHeapProducers is the default of DirOptions.HeapProducers.
const defaultHeapProducers = 4096

func (o DirOptions) normal() DirOptions {
	def := func(v *int64, to int64) {
		if *v == 0 {
			*v = to
		}
		*v = max(*v, 0)
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Flushers <= 0 {
		o.Flushers = 4
	}
	if o.SyncAllMin <= 0 {
		o.SyncAllMin = 8
	}
	if o.TailCache == nil {
		o.TailCache = NewTailCache(16 << 20)
	}
	if o.Devices == nil {
		o.Devices = new(iosched.Devices)
	}
	if o.Indexes == nil {
		o.Indexes = NewIndexCache(DefaultIndexBytes)
	}
	def(&o.CheckpointBytes, 64<<20)
	def(&o.BallastBytes, 4<<20)
	def(&o.ReserveBytes, 1<<20)
	def(&o.sample, summaryfile.DefaultSampleBytes)
	def(&o.hot, 16<<10)
	if o.small == 0 {
		o.small = maxSmall
	}
	def(&o.recent, 1<<20)
	if o.prefill.block == 0 {
		o.prefill = defaultPrefill
	}
	if o.RetentionCheckInterval <= 0 {
		o.RetentionCheckInterval = 5 * time.Minute
	}
	if o.HeapProducers <= 0 {
		o.HeapProducers = defaultHeapProducers
	}
	if o.MaxOpenSealed <= 0 {
		o.MaxOpenSealed = 512
	}
	return o
}

// leastStored is how many aborted transactions are worth leaving the memory.
func (o *DirOptions) leastStored() int { return max(1, o.HeapProducers/16) }

// leastAmended is how many segments, producers and aborted transactions a base has before an amendment is worth it.
func (o *DirOptions) leastAmended() int { return producer.LeastEvicted(o.HeapProducers) / 4 }
