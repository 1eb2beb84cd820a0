package restore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

const (
	withPoints = points.KeyScope + "=" + points.ScopeState
	// onRequest keeps a cluster without tiered topics from taking points by itself during a test.
	onRequest = tiering.KeySnapshotInterval + "=3600000"
)

var included = map[string]*string{points.KeyInclude: new("true")}

func (c cluster) takePoint() points.ID {
	c.t.Helper()
	point, err := backups.Create(c.t.Context(), c.Client, backups.CreateOptions{})
	c.must(err)
	return point.ID
}

// span returns START:END of a topic's first partition.
func (c cluster) span(topic string) string {
	c.t.Helper()
	var offsets []any
	for _, at := range []int64{topics.AtStart, topics.AtEnd} {
		listed, err := topics.ListOffsets(c.t.Context(), c.Client, []kadm.TopicDetail{{Topic: topic}}, at)
		c.must(err)
		offsets = append(offsets, listed[kadm.Partition{Topic: topic}].Offset)
	}
	return fmt.Sprintf("%d:%d", offsets...)
}

func expectFailure(t *testing.T, err error, code string, texts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want %s with %q", code, texts)
	}

	f := failure.From(err)
	lacks := func(text string) bool { return !strings.Contains(f.Error()+" "+f.Try, text) }
	if f.Code != code || slices.ContainsFunc(texts, lacks) {
		t.Errorf("got %+v, want %s with %q", *f, code, texts)
	}
}

func expectText(t *testing.T, got any, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(got), text) {
			t.Errorf("%q is not in %v", text, got)
		}
	}
}

func TestRestoredTopicsKeepWhatTheyInheritedFromTheOldBrokers(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store, withPoints, "log.cleaner.min.compaction.lag.ms=5000", "log.message.timestamp.type=LogAppendTime")

	for _, o := range []Options{{From: id}, {From: id, Latest: true}} {
		c := start(t, store, withPoints)
		c.restore(o)
		_, err := Topic(t.Context(), c.Client, "orders", "alone", o)
		c.must(err)

		for key, want := range map[string]string{
			"retention.ms":           "315360000000",
			"min.compaction.lag.ms":  "5000",
			"message.timestamp.type": "LogAppendTime",
		} {
			for _, topic := range []string{"orders", "plain", "alone"} {
				if got := c.value(kmsg.ConfigResourceTypeTopic, topic, key); got != want {
					t.Errorf("with Latest=%t, %s has %s=%s", o.Latest, topic, key, got)
				}
			}
		}
	}
}

func TestAClusterComesBackFromItsNewestPoint(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store, withPoints)
	objects := files(filepath.Join(store, id))
	c := start(t, store, withPoints)

	_, foreseen := c.restore(Options{From: id, DryRun: true})
	if names := client.AllTopics(t.Context(), c.Client); len(names) > 0 {
		t.Errorf("the dry run has created %v", names)
	}
	result, got := c.restore(Options{From: id})
	if got != foreseen || result.Failures != nil {
		t.Fatalf("the dry run says\n%s\nand the restore\n%s\n%v", foreseen, got, result.Failures)
	}
	expectText(t, got, "point ", "topic orders restored", "topic plain restored", "user bob missing", "acl - restored")

	starts, err := c.Admin.DescribeShareGroupOffsets(t.Context(), "workers")
	c.must(err)
	for _, pair := range [][2]string{
		{c.span("orders"), "0:10"},
		{c.offset("behind", "orders"), "4/note"},
		{fmt.Sprint(starts["workers"].Offsets["orders"][0].StartOffset), "6"},
		{c.value(kmsg.ConfigResourceTypeTopic, "orders", "retention.ms"), "315360000000"},
		{c.value(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes"), "2000000"},
		{c.value(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset"), "earliest"},
	} {
		if pair[0] != pair[1] {
			t.Errorf("got %s instead of %s", pair[0], pair[1])
		}
	}

	c.changeEverything()
	changed := c.state()
	if _, got := c.restore(Options{From: id}); strings.Contains(got, Restored) || c.state() != changed {
		t.Errorf("another run has changed %s to %s:\n%s", changed, c.state(), got)
	}
	_, err = Cluster(t.Context(), c.Client, Options{From: id, Latest: true})
	expectFailure(t, err, failure.CodeRefused, "was restored from point")
	if now := files(filepath.Join(store, id)); !slices.Equal(now, objects) {
		t.Errorf("the drill has changed the old objects from %q to %q", objects, now)
	}

	result, _ = c.restore(Options{From: id, TakeOver: true})
	expectText(t, result.Notes, "only the owner", "1 topic took over")
	if result.Failures != nil || c.state() != changed {
		t.Errorf("taking over has changed %s to %s: %v", changed, c.state(), result.Failures)
	}

	result, _ = start(t, store).restore(Options{From: id})
	expectText(t, result.Failures, c.id()+" has taken over topic orders")
}

func TestAnotherRunStaysWithItsPoint(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := start(t, store, withPoints, onRequest)
	old.create("orders", included)
	old.create("clicks", nil)
	old.produce("orders", 2)
	old.produce("clicks", 3)
	first := old.takePoint()

	c := start(t, store, withPoints)
	result, got := c.restore(Options{From: old.id()})
	expectText(t, got, "topic clicks empty")
	expectText(t, result.Notes, "1 left-out topic")

	old.produce("orders", 2)
	old.create("later", included)
	second := old.takePoint()

	_, got = c.restore(Options{From: old.id()})
	expectText(t, got, "point "+first.String()+" exists")
	if spans := c.span("orders") + " " + c.span("clicks"); spans != "0:2 3:3" || strings.Contains(got, "later") {
		t.Errorf("the topics have %s:\n%s", spans, got)
	}

	_, err := Cluster(t.Context(), c.Client, Options{From: old.id(), Point: second})
	expectFailure(t, err, failure.CodeRefused, "is in use")

	old.must(backups.Delete(t.Context(), old.Client, []points.ID{first}))
	if _, got := c.restore(Options{From: old.id()}); got != "point "+first.String()+" exists" {
		t.Errorf("once the point has expired, it says\n%s", got)
	}
}

func TestARestoreWithoutAPointSaysWhy(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	with := lose(t, store, withPoints)
	without := lose(t, store)

	c := start(t, store, withPoints)
	result, _ := c.restore(Options{From: without, DryRun: true})
	expectText(t, result.Notes, "has no restore point", "need not agree")
	_, err := Cluster(t.Context(), c.Client, Options{From: without, At: time.Now()})
	expectFailure(t, err, failure.CodeNotFound, "no complete point")
	_, err = Cluster(t.Context(), c.Client, Options{From: with, At: time.UnixMilli(1)})
	expectFailure(t, err, failure.CodeNotFound, "its oldest complete one")

	result, got := c.restore(Options{From: with, Latest: true})
	expectText(t, result.Notes, "--latest", "need not agree")
	if got != everything {
		t.Errorf("it says\n%s", got)
	}
}

func TestPointsThatCannotBeReadAreNotMistakenForNone(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store, withPoints)
	for _, name := range files(filepath.Join(store, id, "points")) {
		if strings.HasSuffix(name, ".point") {
			if err := os.WriteFile(name, []byte("garbage"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}

	c := start(t, store, withPoints)
	_, err := Cluster(t.Context(), c.Client, Options{From: id})
	expectFailure(t, err, failure.CodeUnhealthy, ".point", "--latest")
	if names := client.AllTopics(t.Context(), c.Client); len(names) > 0 {
		t.Errorf("it has created %v", names)
	}
}

func TestDamageNamesTheObjectAndTheNewestWholePoint(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(string) error{"missing": os.Remove, "changed": flipBits} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := t.TempDir()
			old := start(t, store, withPoints, onRequest)
			old.create("orders", included)
			old.produce("orders", 2)
			whole := old.takePoint()
			old.produce("orders", 3)
			object := recordsOf(t, filepath.Join(store, old.id()), old.takePoint())
			old.must(harm(object))

			verdict, err := backups.Verify(t.Context(), old.Client, points.Choice{}, nil)
			old.must(err)
			expectFailure(t, verdict.Err(), failure.CodeUnhealthy,
				filepath.Base(object), "the newest whole point is "+whole.String(), "create --full")

			c := start(t, store, withPoints)
			for range 2 {
				_, err = Cluster(t.Context(), c.Client, Options{From: old.id()})
				expectFailure(t, err, failure.CodeUnhealthy, filepath.Base(object), "--at "+whole.String())
			}
			if result, _ := c.restore(Options{From: old.id(), Point: whole}); c.span("orders") != "0:2" {
				t.Errorf("the whole point gives %s: %v", c.span("orders"), result.Failures)
			}

			_, err = backups.Create(t.Context(), old.Client, backups.CreateOptions{Full: true})
			old.must(err)
			verdict, err = backups.Verify(t.Context(), old.Client, points.Choice{}, nil)
			old.must(err)
			old.must(verdict.Err())
		})
	}
}

// recordsOf returns the file with the records that were uploaded for a point.
func recordsOf(t *testing.T, dir string, id points.ID) string {
	for _, name := range files(dir) {
		object := points.Object(filepath.Base(name))
		if _, isLog := object.Topic(); object.Point() == id && (isLog || object.Shared()) {
			return name
		}
	}

	t.Fatalf("none of %q has records of point %d", files(dir), id)
	return ""
}

func flipBits(name string) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}

	for i := range data {
		data[i] ^= 1
	}
	return os.WriteFile(name, data, 0o600)
}

func TestARestoreEndsWithoutTheCommand(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := start(t, store, withPoints, onRequest)
	old.create("orders", included)
	old.produce("orders", 2)
	point := old.takePoint()

	// The damage keeps the job from ending.
	object := recordsOf(t, filepath.Join(store, old.id()), point)
	old.must(flipBits(object))

	c := start(t, store, withPoints)
	_, err := Topic(t.Context(), c.Client, "orders", "first", Options{From: old.id(), Point: point})
	expectFailure(t, err, failure.CodeUnhealthy, "klamm topic delete first")
	_, err = Topic(t.Context(), c.Client, "orders", "second", Options{From: old.id(), Point: point})
	expectFailure(t, err, failure.CodeRefused, "one restore runs at a time")
	_, err = c.Admin.DeleteTopic(t.Context(), "first")
	c.must(err)
	c.awaitRestore()

	c = start(t, store, withPoints)
	_, err = Cluster(t.Context(), c.Client, Options{From: old.id()})
	expectFailure(t, err, failure.CodeUnhealthy, filepath.Base(object))
	_, err = Cluster(t.Context(), c.Client, Options{From: old.id(), Latest: true})
	expectFailure(t, err, failure.CodeRefused, "is being restored")

	old.must(flipBits(object))
	c.awaitRestore()
	if result, _ := c.restore(Options{From: old.id()}); result.Failures != nil || c.span("orders") != "0:2" {
		t.Errorf("it has %s: %v", c.span("orders"), result.Failures)
	}
}

func (c cluster) awaitRestore() {
	c.until("no restore is under way", func() bool {
		status, err := backups.Status(c.t.Context(), c.Client)
		return err == nil && status.Restore == nil
	})
}

func TestRestoredACLsThatLockTheClientOutAreNamed(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := start(t, store, withPoints, onRequest)
	entries, _ := acls.Rule{Principal: "admin", Operations: []string{"all"}, Resources: []string{"cluster"}}.Entries()
	old.must(acls.Create(t.Context(), old.Client, entries))
	old.create("orders", included)
	old.takePoint()

	c := start(t, store, withPoints, "super.users=User:root", "allow.everyone.if.no.acl.found=true")
	_, err := Cluster(t.Context(), c.Client, Options{From: old.id()})
	expectFailure(t, err, failure.CodeAuth, "ends by itself", "restored ACLs")
}

func TestNewerTieredRecordsAreCountedAndDoNotBlockTakingOver(t *testing.T) {
	t.Parallel()
	store := t.TempDir()

	var o Options
	t.Run("the old cluster", func(t *testing.T) {
		old := start(t, store, withPoints, tiering.KeyUploadInterval+"=100")
		old.create("orders", map[string]*string{tiering.KeyEnable: new("true")})
		old.produce("orders", 2)
		o = Options{From: old.id(), Point: old.takePoint()}
		old.produce("orders", 3)
		old.awaitUpload("orders", 5)
	})

	c := start(t, store, withPoints)
	dry := o
	dry.DryRun = true
	dry.Configs = map[string]string{"retention.ms": "0"}
	c.until("the dry run foresees that the records expire", func() bool {
		result, _ := c.restore(dry)
		expectText(t, result.Notes, "about 3 newer records of orders", "--latest")
		return strings.Contains(result.Items[1].Detail, "expire at once")
	})

	o.TakeOver = true
	result, _ := c.restore(o)
	expectText(t, result.Notes, "1 topic took over")
	if result.Failures != nil || c.span("orders") != "0:2" {
		t.Errorf("it has %s: %v", c.span("orders"), result.Failures)
	}
}

func TestOneTopicComesBackFromAPoint(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := start(t, store, withPoints, onRequest)
	old.create("orders", included)
	old.create("clicks", nil)
	old.produce("orders", 2)
	first := old.takePoint()
	old.produce("orders", 3)
	old.takePoint()

	for range 2 { // a deleted copy does not count as restored
		_, err := Topic(t.Context(), old.Client, "orders", "before", Options{Point: first})
		old.must(err)
		if got := old.span("before") + " " + old.span("orders"); got != "0:2 0:5" {
			t.Errorf("the topics have %s", got)
		}
		_, err = old.Admin.DeleteTopic(t.Context(), "before")
		old.must(err)
	}

	_, err := Topic(t.Context(), old.Client, "orders", "", Options{Point: first})
	expectFailure(t, err, failure.CodeExists, "--as")
	_, err = Topic(t.Context(), old.Client, "clicks", "more", Options{Point: first})
	expectFailure(t, err, failure.CodeNotFound, "no records of topic clicks")
	_, err = Topic(t.Context(), old.Client, "typo", "", Options{Point: first})
	expectFailure(t, err, failure.CodeNotFound, "has no topic typo")

	c := start(t, store, withPoints)
	_, err = Topic(t.Context(), c.Client, "orders", "", Options{From: old.id()})
	c.must(err)
	if got := c.span("orders"); got != "0:5" {
		t.Errorf("another cluster gets %s", got)
	}
}

func TestARestoredClusterKeepsTheScopeOfTheOldFile(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := start(t, store, points.KeyScope+"="+points.ScopeAll, onRequest)
	old.create("clicks", nil)
	old.produce("clicks", 2)
	old.takePoint()

	for want, c := range []cluster{start(t, store, withPoints, onRequest), startWithDefaultScope(t, store, onRequest)} {
		c.restore(Options{From: old.id()})
		point, err := backups.Create(t.Context(), c.Client, backups.CreateOptions{})
		c.must(err)
		if point.Topics != want {
			t.Errorf("the next point has %d topics instead of %d", point.Topics, want)
		}
	}
}

func TestHealthNamesARestoreThatIsStuck(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store, withPoints)
	for _, name := range files(filepath.Join(store, id)) {
		if object := points.Object(filepath.Base(name)); object.Shared() {
			if err := flipBits(name); err != nil {
				t.Fatal(err)
			}
		}
	}

	c := start(t, store, withPoints)
	_, err := Cluster(t.Context(), c.Client, Options{From: id})
	expectFailure(t, err, failure.CodeUnhealthy)

	report, err := health.Check(t.Context(), c.Client, health.Options{})
	c.must(err)
	expectFailure(t, report.Err(), failure.CodeUnhealthy, "the cluster cannot be restored from point")
}
