// Package heapfloor keeps the collector from running all the time in a command whose heap is small.
//
// The initializers of the linked packages allocate enough to start the first collection, which would take a quarter of the
// time of a short command. So importing this package postpones it. It imports so little that it is initialized before them.
//
// GOGC in the environment wins.
package heapfloor

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

const (
	// firstPercent puts the first collection at 16 MiB.
	firstPercent = 400
	ballastBytes = 16 << 20
)

// floor is the state of the process.
var floor struct {
	mu      sync.Mutex
	usual   int // the percentage to restore, or 0
	raised  bool
	ballast []byte
}

func init() {
	if os.Getenv("GOGC") != "" {
		return
	}

	floor.usual = debug.SetGCPercent(firstPercent)
	runtime.AddCleanup(new(*byte), afterFirstCollection, 0) // tiny objects without pointers may never be freed
}

// Raise gives the process a ballast at its first collection. A command that gets so far probably turns records into garbage
// at a high rate.
func Raise() {
	floor.mu.Lock()
	defer floor.mu.Unlock()

	floor.raised = true
}

// Release returns the collector to its usual pace. A server calls it, because it has a budget for its idle memory.
func Release() {
	floor.mu.Lock()
	defer floor.mu.Unlock()

	restore()
	floor.raised = false
	floor.ballast = nil
}

// Ballast returns memory that makes the collector run less often while it is referenced. It is never touched, and thus never
// resident. It is nil if the environment has GOGC, or if the limit on memory is tight.
func Ballast() []byte {
	if os.Getenv("GOGC") != "" || debug.SetMemoryLimit(-1) < 16*ballastBytes { // -1 only asks
		return nil
	}
	return make([]byte, ballastBytes)
}

func afterFirstCollection(int) {
	floor.mu.Lock()
	defer floor.mu.Unlock()

	restore()
	if floor.raised {
		floor.ballast = Ballast()
	}
}

// restore is called with floor.mu held.
func restore() {
	if floor.usual != 0 {
		debug.SetGCPercent(floor.usual)
		floor.usual = 0
	}
}
