package released

import (
	"os"
	"path/filepath"
	"testing"
)

// separateLog is the property that keeps the write-ahead log outside the log directory.
const separateLog = "klamm.wal.dirs=wal\n"

// TestTheSeparateWriteAheadLogsOfEachReleaseOpen starts a node that needs its log after a crash, and does not start without it.
func TestTheSeparateWriteAheadLogsOfEachReleaseOpen(t *testing.T) {
	t.Parallel()
	recording{name: "wal", since: "0.7", write: (*program).writeSeparateLog}.each(t, func(p *program) {
		stop := p.start(separateLog)
		p.produce(textRecord("orders", "new"))
		stop(os.Kill)

		p.start()
		p.expect("orders", p.values("orders"), []string{"committed", "last", "new"})
		p.expectOffset("billing", "orders", 3)
	})
}

func (p *program) writeSeparateLog(ending os.Signal) {
	must(p.t, os.Mkdir(filepath.Join(p.dir, "wal"), 0o755))
	stop := p.start(separateLog)
	defer stop(ending)

	p.do("topic create orders -p 1")
	p.abortAndCommit("orders")
	p.produce(textRecord("orders", "last"))
	p.commit("billing", "orders", 3)
}
