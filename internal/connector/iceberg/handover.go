package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// A table of Apache's sink continues at the offsets of the connector's group. That sink's tasks commit them when they announce
// their files in a control topic, and its coordinator adds those files to the table later. So the offsets are the table's only
// if no announcement is left, and the functions here make sure of that.

const (
	keyControlTopic     = "iceberg.control.topic"
	defaultControlTopic = "control-iceberg"
	// prefixControlOffsets comes before TOPIC.GROUP in the summaries of Apache's snapshots.
	prefixControlOffsets = "kafka.connect.offsets."
	// suffixCoordinator follows the tasks' group in the name of the coordinator's.
	suffixCoordinator = "-coord"
)

// apacheCommit is the last commit of one of Apache's sinks with one control topic.
type apacheCommit struct {
	// writer is the control topic and the group, with a period between them. Both may contain others.
	writer   string
	sequence int64
	// next has the first offset that the coordinator had not read, by partition of the control topic.
	next map[int32]int64
}

// apacheCommits returns those that the current snapshot comes from, the latest first.
func apacheCommits(t *metadata.Table) (commits []apacheCommit, _ error) {
	seen := map[string]bool{}
	for s := range snapshot.Ancestors(t, t.Current()) {
		for key, text := range s.Summary {
			writer, isApaches := strings.CutPrefix(key, prefixControlOffsets)
			if !isApaches || seen[writer] {
				continue
			}

			commit := apacheCommit{writer: writer, sequence: s.SequenceNumber}
			if json.Unmarshal([]byte(text), &commit.next) != nil {
				return nil, fmt.Errorf("%s of snapshot %d is damaged; write to another table", key, s.ID)
			}
			seen[writer] = true
			commits = append(commits, commit)
		}
	}
	return commits, nil
}

func describeControlOffsets(t *metadata.Table, described *connect.Table) error {
	commits, err := apacheCommits(t)

	described.ControlOffsets = map[string]map[int32]int64{}
	for _, commit := range commits {
		described.ControlOffsets[commit.writer] = commit.next
	}
	return err
}

// handOver is what a task has found out about Apache's sink and a table.
type handOver struct {
	isChecked bool
	// sharesGroup says that Apache's sink has written the table with this connector's group.
	sharesGroup bool
}

// takeOver returns an error if the table would lack or repeat records by continuing after Apache's sink. group is the offset of
// the partition that is being assigned, or nil.
func (t *table) takeOver(ctx context.Context, group *groupOffset) error {
	if t.handOver.isChecked || t.Table == nil || t.env.Cluster == nil {
		return nil
	}

	commits, err := apacheCommits(t.Metadata)
	if err != nil {
		return err
	}

	own, topic := t.env.Cluster.Group(), t.env.Config.String(keyControlTopic)
	i := slices.IndexFunc(commits, func(c apacheCommit) bool { return strings.HasSuffix(c.writer, "."+own) })
	isNew := len(t.progress.positions) == 0

	switch {
	case i >= 0 && (isNew || commits[i].sequence > t.progress.sequence):
		err = t.checkHandOver(ctx, strings.TrimSuffix(commits[i].writer, "."+own), own, commits[i])

	case !isNew: // the task that has made the first commit has checked

	case len(commits) > 0: // under another name
		other, isKnown := strings.CutPrefix(commits[0].writer, topic+".")
		if !isKnown {
			return fmt.Errorf("it is from Apache's sink, with the control topic and the group %s; set %s to that topic",
				commits[0].writer, keyControlTopic)
		}
		err = t.checkHandOver(ctx, topic, other, commits[0])

	case group == nil || group.tableUUID != "":
		return nil // another partition may have an offset of Apache's sink

	default:
		// Apache's sink may have stopped before its first commit, or its snapshots may have expired. It may as well never have
		// run, so a control topic that is missing or forbidden proves nothing.
		err = t.checkAnnouncements(ctx, topic, own, nil)
		if !errors.Is(err, errUncommitted) && !connect.IsRetriable(err) {
			err = nil
		}
	}

	t.handOver = handOver{isChecked: err == nil, sharesGroup: i >= 0}
	return err
}

// checkHandOver checks a table whose last commit by Apache's sink came from a control topic and a group.
func (t *table) checkHandOver(ctx context.Context, topic, group string, last apacheCommit) error {
	own := t.env.Cluster.Group()
	offsets, err := t.env.Cluster.Offsets(ctx, own)
	if err != nil {
		return err
	}

	hasOffsets := slices.ContainsFunc(slices.Collect(maps.Keys(offsets)), func(p connect.TopicPartition) bool {
		return Sink{}.TableOf(t.env.Config, p.Topic).String() == t.name.String()
	})
	if !hasOffsets && t.hasForeignRows() {
		return fmt.Errorf("its rows are from Apache's sink with the group %s, and the group %s has no offsets, so they would be "+
			"repeated; use that sink's name or consumer.override.group.id, or stop the connector and set its offsets with "+
			"klamm connect offsets", group, own)
	}

	err = t.checkAnnouncements(ctx, topic, group, last.next)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	return t.env.Lose(connect.Loss{
		Position: fmt.Sprintf("table %s after commit %d of Apache's sink", t.name, last.sequence),
		Cause: fmt.Sprintf("the control topic %s no longer shows whether Apache's sink has added all its files to the table; "+
			"if you accept that, the table continues at the group's offsets, and may lack or repeat records there", topic),
		Remedy: "first compare the table with the topic, and correct the offsets with klamm connect offsets",
	})
}

var errUncommitted = errors.New("it lacks files that Apache's sink has announced")

// checkAnnouncements returns errUncommitted if a control topic has files for the table that the coordinator has not handled.
func (t *table) checkAnnouncements(ctx context.Context, topic, group string, remembered map[int32]int64) error {
	// The coordinator commits its offsets after the table, and also in the rounds that add nothing to that.
	handled, err := t.env.Cluster.Offsets(ctx, group+suffixCoordinator)
	if err != nil {
		return err
	}

	from := map[int32]int64{}
	maps.Copy(from, remembered)
	for p, offset := range handled {
		if p.Topic == topic {
			from[p.Partition] = max(from[p.Partition], offset)
		}
	}

	var decoder eventDecoder
	var found error
	err = t.env.Cluster.Read(ctx, topic, from, func(value []byte) {
		switch event, err := decoder.decode(value); {
		case err != nil:
			found = cmp.Or(found,
				fmt.Errorf("the control topic %s has a record that is not from Apache's sink: %w", topic, fs.ErrNotExist))
		case event.group == group && event.announces(t.name):
			found = fmt.Errorf("%w, whose records would be lost; set klamm.runtime=java until that has committed, which is "+
				"surest while the topics get no records, and then klamm.runtime=klamm again", errUncommitted)
		}
	})
	return cmp.Or(err, found)
}
