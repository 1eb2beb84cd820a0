package released

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// storeDir is the store of tiered storage.
const storeDir = "store"

// tiers are the properties for tiered storage. The objects are so small that a few records need a manifest with pages.
const tiers = `remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=50
log.retention.check.interval.ms=50
klamm.remote.object.bytes=1024
klamm.remote.snapshot.interval.ms=100
rsm.config.storage.root=` + storeDir + "\n"

// The topic "events" has two transactions, and then plain records. Each transaction takes two offsets.
const (
	firstPlainOffset = 4
	plainEvents      = 12
	eventsEnd        = firstPlainOffset + plainEvents
	// auditOffset is where the group "audit" continues.
	auditOffset = 7
)

var tierRecording = recording{name: "tier", since: "0.5", write: (*program).writeTiers}

// TestTheTieredTopicsOfEachReleaseOpen reads records that only the store has, and adds to their manifests.
func TestTheTieredTopicsOfEachReleaseOpen(t *testing.T) {
	t.Parallel()
	tierRecording.each(t, func(p *program) {
		p.start(tiers)
		for _, topic := range []string{"events", "restored"} {
			if start := p.localStart(topic); start != eventsEnd {
				p.t.Errorf("the disk has %s from offset %d, want %d", topic, start, eventsEnd)
			}
			p.checkEvents(topic)
			p.checkNextEvent(topic)
		}
	})
}

// TestTheStoreOfEachReleaseRestoresACluster gives a new cluster nothing but the store.
func TestTheStoreOfEachReleaseRestoresACluster(t *testing.T) {
	if *record != "" {
		t.Skip("it uses the recording of tiered topics")
	}

	t.Parallel()
	tierRecording.each(t, func(lost *program) {
		// Since 0.6, a restore prefers a point, so only --latest reads the snapshots.
		lost.checkClusterRestore("cluster restore")
		lost.checkClusterRestore("cluster restore --latest")
	})
}

// checkClusterRestore runs the command in a new cluster with a copy of this one's store.
func (p *program) checkClusterRestore(command string) {
	p.t.Log(command)

	restored := newProgram(p.t)
	restored.copyStore(p)
	restored.start(tiers)
	restored.do(command + " --from-store " + p.read(contentsFile))

	restored.checkEvents("events")
	restored.checkEvents("restored")
	restored.checkNextEvent("events")
	restored.expect("quotas", strings.Fields(restored.output("quota", "list", "-o", "template={{.user}}")), []string{"alice"})
	restored.expectOffset("audit", "events", auditOffset)
}

// writeTiers leaves a cluster with snapshots and two tiered topics, and saves its id. It has written "events" itself,
// and taken over the objects of "restored" from a lost cluster.
func (p *program) writeTiers(ending os.Signal) {
	t := p.t
	lost := newProgram(t)
	must(t, os.Mkdir(filepath.Join(lost.dir, storeDir), 0o755))
	stop := lost.start(tiers)
	lostID := lost.writeEvents()
	stop(os.Kill)

	p.copyStore(lost)
	stop = p.start(tiers)
	defer stop(ending)

	p.do("topic restore events --as restored --take-over --from-store "+lostID, "quota set --user alice --produce 10MB")
	p.awaitEviction("restored", eventsEnd)
	cluster := p.writeEvents()
	p.write(contentsFile, cluster)
	p.commit("audit", "events", auditOffset)

	p.awaitStored(cluster+"/snapshots/offsets/*/*/*.snapshot", `"audit"`)
	p.awaitStored(cluster+"/manifests/*/*/*.manifest", `"restored"`)

	// The newest point may be older than the snapshots.
	p.do("backup create")
}

// writeEvents creates the topic "events", waits until only the store has its records, and returns the cluster's id.
func (p *program) writeEvents() (cluster string) {
	p.do("topic create events -p 1 -c remote.storage.enable=true -c local.retention.ms=1 -c retention.ms=-1")

	p.abortAndCommit("events")
	p.awaitEviction("events", firstPlainOffset)
	for offset := firstPlainOffset; offset < eventsEnd; offset++ {
		p.produce(event("events", offset))
	}
	p.awaitEviction("events", eventsEnd)

	cluster = strings.TrimSpace(p.output("cluster", "id"))
	p.awaitStored(cluster+"/*/*/*.page", `"extents"`)
	p.awaitStored(cluster+"/snapshots/cluster/*/*.snapshot", `"events"`)
	return cluster
}

func (p *program) copyStore(from *program) {
	must(p.t, os.CopyFS(filepath.Join(p.dir, storeDir), os.DirFS(filepath.Join(from.dir, storeDir))))
}

// event returns the plain record for an offset. Two of them fill an object.
func event(topic string, offset int) *kgo.Record {
	return &kgo.Record{
		Topic:     topic,
		Value:     fmt.Appendf(nil, "%-500d", offset),
		Timestamp: time.UnixMilli(recordedAt + int64(offset)),
	}
}

// eventsBefore returns the committed values up to an offset.
func eventsBefore(end int) []string {
	values := []string{"committed"}
	for offset := firstPlainOffset; offset < end; offset++ {
		values = append(values, fmt.Sprint(offset))
	}

	return values
}

func (p *program) checkEvents(topic string) {
	p.expect(topic, p.values(topic), eventsBefore(eventsEnd))
}

// checkNextEvent has one more record uploaded. Then it reads all of them from the store.
func (p *program) checkNextEvent(topic string) {
	p.produce(event(topic, eventsEnd))
	p.awaitEviction(topic, eventsEnd+1)
	p.expect(topic+" after an upload", p.values(topic), eventsBefore(eventsEnd+1))
}

// localStart returns the first offset of a topic that is on the disk.
func (p *program) localStart(topic string) int64 {
	cl := p.client()
	defer cl.Close()

	listed, err := kadm.NewClient(cl).ListLocalLogStartOffsets(p.t.Context(), topic)
	must(p.t, errors.Join(err, listed.Error()))

	return listed[topic][0].Offset
}

// awaitEviction waits until only the store has the records before an offset.
func (p *program) awaitEviction(topic string, end int64) {
	p.t.Helper()
	testcluster.Until(p.t, topic+" has left the disk", func(context.Context) bool { return p.localStart(topic) >= end })
}

// awaitStored waits until one of the objects contains a text.
func (p *program) awaitStored(pattern, text string) {
	p.t.Helper()
	testcluster.Until(p.t, pattern+" has "+text, func(context.Context) bool {
		paths, err := filepath.Glob(filepath.Join(p.dir, storeDir, pattern))
		must(p.t, err)

		for _, path := range paths {
			data, _ := os.ReadFile(path) // a newer object may have replaced it
			if strings.Contains(string(data), text) {
				return true
			}
		}

		return false
	})
}
