package cli

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/cluster"
	"github.com/klamm/klamm/internal/cli/debug"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/cli/topic"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// tieredBroker is a broker whose store is a directory.
type tieredBroker struct {
	t    *testing.T
	addr string
}

func startTiered(t *testing.T, store string) tieredBroker {
	return tieredBroker{t, apptest.Broker(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+store,
		"remote.log.manager.task.interval.ms=50", "log.retention.check.interval.ms=50",
		tiering.KeySnapshotInterval+"=100")}
}

// run returns both outputs of a command, which gets three lines as its input.
func (b tieredBroker) run(command string) string {
	commands := func(a *app.App) []*cobra.Command {
		return []*cobra.Command{topic.Noun(a), cluster.Noun(a), recordcmd.Produce(a), debug.Doctor(a, run.Checks())}
	}
	r := apptest.Run(b.t, commands, b.addr, "1\n2\n3\n", strings.Fields(command)...)
	return r.Out + r.Err
}

func (b tieredBroker) expect(command string, patterns ...string) {
	b.t.Helper()
	got := b.run(command)
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(got) {
			b.t.Errorf("klamm %s lacks %s:\n%s", command, pattern, got)
		}
	}
}

func (b tieredBroker) await(command, pattern string) {
	b.t.Helper()
	wanted := regexp.MustCompile("(?m)" + pattern)
	testcluster.Until(b.t, command+" says "+pattern, func(context.Context) bool {
		return wanted.MatchString(b.run(command))
	})
}

func (b tieredBroker) fill(name string) {
	b.expect("topic create "+name+" -p 1 -c remote.storage.enable=true -c local.retention.ms=1", "created")
	b.expect("produce "+name, "3 records")
	awaitUploads(b.t, b.addr)
}

func TestTheSizeOfATieredTopicCountsBothTiers(t *testing.T) {
	t.Parallel()
	b := startTiered(t, t.TempDir())
	b.fill("orders")

	const size = `, \d+ B on disk, [1-9]\d+ B in the store`
	b.expect("topic describe orders", `\Aorders .* about 3 records`+size)
	b.expect("topic delete orders -y", "will delete topic orders: .*"+size)
	b.expect("topic purge orders --dry-run", "would delete topic orders for good.*"+size)
}

func TestARestoreSaysWhatIsLost(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	var id string
	t.Run("the old cluster", func(t *testing.T) {
		old := startTiered(t, store)
		id = strings.TrimSpace(old.run("cluster id"))
		old.fill("orders")
		old.expect("topic create unsent -p 1 -c remote.storage.enable=true", "created")
		old.expect("produce unsent", "3 records")
		testcluster.Until(t, "both topics have a manifest", func(context.Context) bool {
			manifests, _ := filepath.Glob(filepath.Join(store, id, "manifests", "*", "0", "*"+tiering.ManifestExtension))
			return len(slices.Compact(client.Map(manifests, filepath.Dir))) == 2
		})
	})

	objects, _ := filepath.Glob(filepath.Join(store, id, "*", "0", "*"+tiering.LogExtension))
	for _, name := range objects {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}

	drill, from := startTiered(t, store), " --from-store "+id
	lost := []string{
		`orders +damaged .*it has lost all its records with 1 missing object`,
		`^error K1012: orders:0 lacks 1 object`,
		`why: missing or too short: ` + id + `/.*\.log$`,
	}
	drill.expect("topic restore orders --dry-run"+from, lost...)
	drill.expect("cluster restore --latest"+from, append(lost, `unsent +empty .*any records that it had are lost`)...)
	drill.await("cluster stored", `DRILL OF\n(.*\n)*.* yes .* `+id+`$`)

	other := startTiered(t, store)
	other.expect("topic create orders", "created")
	for _, command := range []string{"topic restore orders", "cluster restore --latest"} {
		other.expect(command+" --dry-run"+from, "^error K1014: topic orders exists already")
	}
}

func TestHealthAndDoctorExplainAStoreThatIsGone(t *testing.T) {
	t.Parallel()
	b := startTiered(t, filepath.Join(t.TempDir(), "unmounted"))
	b.await("cluster health", `^tiered storage +warn.* use the store since [^ ]+ \([^)]*\) +klamm doctor$`)
	b.expect("cluster health", `^tiered storage:\n  write checks/`)
	b.expect("doctor --no-round-trip --data-dir "+t.TempDir(), `^bad +store .*\n +try: create or mount it`)
}

func TestABrokerThatStartsWithoutItsStoreIsNoticed(t *testing.T) {
	t.Parallel()
	b := tieredBroker{t, apptest.Broker(t, "remote.log.storage.system.enable=true", "rsm.config.storage.backend.class=a.Tape")}

	b.expect("cluster health --min-free 0", `^tiered storage +warning +broker 1 has started without its store`)
	b.expect("doctor", `broker 1 has started without its store: rsm.config.storage.backend.class: Tape is not supported`)
}
