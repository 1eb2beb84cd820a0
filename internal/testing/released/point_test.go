package released

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// points are the properties for restore points that have all topics, and never expire. Only commands take them.
var points = tiers + fmt.Sprintf(`klamm.backup.scope=all
klamm.backup.retention.ms=%d
klamm.remote.snapshot.interval.ms=3600000
`, decades)

// earlierPointFile has the name of the point that lacks the last order.
const earlierPointFile = "earlier-point.txt"

// TestTheRestorePointsOfEachReleaseRestore gives a new cluster nothing but the store. Then it starts the cluster that took
// the points, which has to restore a topic from an earlier one, and to build a new one on their objects.
func TestTheRestorePointsOfEachReleaseRestore(t *testing.T) {
	t.Parallel()
	recording{name: "points", since: "0.6", write: (*program).writePoints}.each(t, func(p *program) {
		drill := newProgram(p.t)
		drill.copyStore(p)
		drill.start(points)
		drill.do("cluster restore --from-store " + p.read(contentsFile))
		drill.checkRestoredCluster()

		p.start(points)
		p.do("topic restore orders --as earlier --at " + p.read(earlierPointFile))
		p.expect("orders at the earlier point", p.values("earlier"), []string{"committed"})

		p.produce(textRecord("orders", "new"))
		p.do("topic restore orders --as later --at "+p.takePoint(), "backup verify")
		p.expect("orders at a new point", p.values("later"), []string{"committed", "last", "new"})
	})
}

func (p *program) checkRestoredCluster() {
	p.expect("orders", p.values("orders"), []string{"committed", "last"})
	p.expectOffset("billing", "orders", 3)
	p.checkEvents("events")
	p.do("acl check alice read topic:orders")

	// A committed reader only gets this far if the open transaction was aborted.
	p.produce(textRecord("payments", "new"))
	p.awaitValue("payments", "new")
	p.expect("payments", p.values("payments"), []string{"new"})

	click := textRecord("clicks", "new")
	p.produce(click)
	p.expect("the topic that was left out", p.values("clicks"), []string{"new"})
	if click.Offset != 1 {
		p.t.Errorf("the topic that was left out continues at offset %d, want 1", click.Offset)
	}
}

// writePoints leaves points with a tiered topic, an untiered one, one that is left out, and an open transaction.
func (p *program) writePoints(ending os.Signal) {
	must(p.t, os.Mkdir(filepath.Join(p.dir, storeDir), 0o755))
	stop := p.start(points)
	defer stop(ending)

	p.write(contentsFile, p.writeEvents())
	p.do("topic create orders payments -p 1",
		"topic create clicks -p 1 -c klamm.backup.include=false",
		"acl grant alice read topic:orders")
	p.abortAndCommit("orders")
	p.write(earlierPointFile, p.takePoint())

	p.produce(textRecord("orders", "last"), textRecord("clicks", "left out"))
	p.commit("billing", "orders", 3)
	p.transact("payer", textRecord("payments", "open"))
	p.takePoint()
}

func (p *program) takePoint() (name string) {
	return strings.TrimSpace(p.output("backup", "create", "-o", "name"))
}

// briefPoints are the properties with which only the newest point and the named ones stay.
const briefPoints = tiers + `klamm.backup.scope=all
klamm.backup.retention.ms=1
klamm.remote.snapshot.interval.ms=3600000
`

// TestTheNamedPointsOfEachReleaseAreKept restores a topic with its group from a point that is far beyond the retention.
func TestTheNamedPointsOfEachReleaseAreKept(t *testing.T) {
	t.Parallel()
	recording{name: "names", since: "0.7", write: (*program).writeNamedPoint}.each(t, func(p *program) {
		p.start(briefPoints)
		p.produce(textRecord("orders", "new"))
		p.takePoint()

		p.do("backup verify audit", "topic restore orders --replace --at audit")
		p.expect("orders at the named point", p.values("orders"), []string{"committed"})
		p.expectOffset("billing", "orders", 3)
	})
}

func (p *program) writeNamedPoint(ending os.Signal) {
	must(p.t, os.Mkdir(filepath.Join(p.dir, storeDir), 0o755))
	stop := p.start(briefPoints)
	defer stop(ending)

	p.do("topic create orders -p 1")
	p.abortAndCommit("orders")
	p.commit("billing", "orders", 3)
	p.do("backup create --name audit --keep 18000d")

	p.produce(textRecord("orders", "last"))
	p.commit("billing", "orders", 5)
	p.takePoint()
}
