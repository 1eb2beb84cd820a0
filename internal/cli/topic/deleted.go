package topic

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Tagged fields that only Klamm knows.
const (
	// deletedTag in DescribeLogDirs asks for the deleted topics that can be restored. Each log directory in the response has them as JSON.
	deletedTag = 0x6b72
	// restoreTag in a topic of CreateTopics names the deleted topic to restore, as name or name/id.
	restoreTag = 0x6b72
)

// deletedRow is a deleted topic that can be restored.
type deletedRow struct {
	Name       string `json:"name"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Bytes      int64  `json:"bytes"` // on all brokers
	Deleted    string `json:"deleted_time"`
	By         string `json:"deleted_by"`
	Until      string `json:"until_time"`
	at, until  int64
	id         [16]byte
}

// deletedTopics returns the deleted topics that can be restored, the last deleted first. Apache Kafka has none.
func deletedTopics(ctx context.Context, cl *client.Client) ([]deletedRow, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not look up the brokers")
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no others
	req.UnknownTags.Set(deletedTag, nil)
	found := map[string]*deletedRow{}
	var failed error
	for _, b := range brokers {
		resp, err := cl.Broker(int(b.NodeID)).RetriableRequest(ctx, req)
		if err != nil {
			failed = err
			continue
		}
		for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			dir.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == deletedTag {
					addDeleted(found, value)
				}
			})
		}
	}
	if len(found) == 0 && failed != nil {
		return nil, failure.Wrap(failed, "could not ask the brokers for deleted topics")
	}
	rows := make([]deletedRow, 0, len(found))
	for _, r := range found {
		rows = append(rows, *r)
	}
	slices.SortStableFunc(rows, func(x, y deletedRow) int { return int(min(max(y.at-x.at, -1), 1)) })
	return rows, nil
}

// addDeleted adds what one log directory has.
func addDeleted(found map[string]*deletedRow, text []byte) {
	var list []struct {
		Name, ID             string
		Partitions, Replicas int
		At, Until, Bytes     int64
		By                   string
	}
	if json.Unmarshal(text, &list) != nil {
		return
	}
	for _, d := range list {
		r := found[d.ID]
		if r == nil {
			r = &deletedRow{Name: d.Name, TopicID: d.ID, Partitions: d.Partitions, Replicas: d.Replicas, Deleted: humanize.Time(d.At), By: d.By, Until: humanize.Time(d.Until), at: d.At, until: d.Until}
			id, _ := base64.RawURLEncoding.DecodeString(d.ID)
			copy(r.id[:], id)
			found[d.ID] = r
		}
		r.Bytes += d.Bytes
	}
}

// printDeleted is klamm topic list --deleted.
func printDeleted(ctx context.Context, a *app.App, form *app.Form, cl *client.Client, tests []func(string) bool) error {
	rows, err := deletedTopics(ctx, cl)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(r deletedRow) bool {
		return len(tests) > 0 && !slices.ContainsFunc(tests, func(test func(string) bool) bool { return test(r.Name) })
	})
	return app.PrintFound(a, form, app.List[deletedRow]{Items: rows, Columns: []app.Column[deletedRow]{
		{Name: "name"}, {Name: "partitions"}, {Name: "bytes", Text: func(r deletedRow) string { return humanize.Bytes(r.Bytes) }},
		{Name: "deleted", JSON: "deleted_time", Text: func(r deletedRow) string { return humanize.Ago(a.Time().Sub(time.UnixMilli(r.at))) }},
		{Name: "until", JSON: "until_time", Text: func(r deletedRow) string { return untilText(r.until) }},
		{Name: "topic_id"}, {Name: "replicas", Wide: true}, {Name: "deleted_by", Wide: true},
	}}, nil, "no deleted topic can be restored")
}

// untilText formats a time for people.
func untilText(ms int64) string { return time.UnixMilli(ms).Format(time.DateTime) }

// deletedNamed returns the deleted topics that arguments name, as NAME or NAME/ID. Of several with the same name it is the last.
func deletedNamed(rows []deletedRow, args []string) (found []deletedRow, fails []*failure.Error) {
	for _, arg := range args {
		i := slices.IndexFunc(rows, func(r deletedRow) bool { return arg == r.Name || arg == r.Name+"/"+r.TopicID })
		if i < 0 {
			fails = append(fails, notDeleted(arg))
			continue
		}
		found = append(found, rows[i])
	}
	return found, fails
}

func notDeleted(name string) *failure.Error {
	return &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("no deleted topic %s can be restored", name), Try: "klamm topic list --deleted"}
}

// completeDeleted completes the names of deleted topics.
func completeDeleted(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		rows, _ := deletedTopics(ctx, cl) // errors give no words
		return client.Map(rows, func(r deletedRow) string { return r.Name })
	})
}

// nameOf returns NAME of NAME/ID.
func nameOf(arg string) string {
	name, _, _ := strings.Cut(arg, "/")
	return name
}
