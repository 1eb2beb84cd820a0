package topics

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Growths says what the held partitions of some topics wait for. Without names it covers all topics. A topic that holds
// none is left out. Apache Kafka never holds any.
func Growths(ctx context.Context, cl *client.Client, names ...string) ([]growth.Status, error) {
	all, _, err := askGrowths(ctx, cl, names)
	return all, err
}

// CanHold reports whether the cluster holds back the readers of new partitions. It is false if the brokers do not say.
func CanHold(ctx context.Context, cl *client.Client) bool {
	_, isKnown, _ := askGrowths(ctx, cl, []string{""}) // no topic has that name, so no broker has to survey one
	return isKnown && release.Require08(ctx, cl) == nil
}

func askGrowths(ctx context.Context, cl *client.Client, names []string) (all []growth.Status, isKnown bool, err error) {
	query, _ := json.Marshal(growth.Query{Topics: names}) // it has only texts
	if tagged.CheckQuery(query) != nil {
		query = []byte("{}") // the callers pick their topics from the answer
	}

	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // not nil, which would ask for all
	q.UnknownTags.Set(tagged.Growth, query)

	response, err := q.RequestWith(ctx, cl)
	if err != nil {
		return nil, false, fmt.Errorf("ask which partitions are held: %w", err)
	}

	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.Growth {
			isKnown = true
			err = json.Unmarshal(value, &all)
		}
	})
	return all, isKnown, err
}

// OpenPartitions shows the records of a topic's held partitions at once, without waiting for any client.
func OpenPartitions(ctx context.Context, cl *client.Client, name string) *failure.Error {
	q := newPartitionsRequest(cl, growth.Open, []string{name}, 0)
	return askForPartitions(ctx, cl, q, "could not open the partitions of topic %s")[name]
}

// HeldText says which partitions of a topic are held, and what they wait for.
func HeldText(s growth.Status) string {
	const mostNamed = 3

	awaited := s.Awaited()
	text := fmt.Sprintf("%s of %s %s no records yet, and %s for %s", humanize.Count(len(s.Held), "new partition"), s.Topic,
		humanize.Pick(len(s.Held), "shows", "show"), humanize.Pick(len(s.Held), "waits", "wait"), awaited[0])
	for _, next := range awaited[1:min(len(awaited), mostNamed)] {
		text += "; for " + next
	}
	if more := len(awaited) - mostNamed; more > 0 {
		text += fmt.Sprintf("; and for %d more", more)
	}
	return text
}

// OpenCommand returns the command that ends the wait of a topic's held partitions.
func OpenCommand(topic string) string { return "klamm topic open-partitions " + humanize.Quote(topic) }

// IsStalled reports whether held partitions need an operator: they are in a cycle, wait for a group that has no members,
// or have waited for longer than producers and groups usually take.
func IsStalled(s growth.Status, now time.Time) bool {
	const (
		startTime = time.Minute // for a group's members
		usualTime = 2 * growth.RefreshTime
	)

	waited := now.Sub(s.Began)
	for _, g := range s.Groups {
		if g.Cycle || g.Members == 0 && waited >= startTime {
			return true
		}
	}
	return waited >= usualTime
}

// addGrowths says what the held partitions of each page's topic wait for.
func addGrowths(ctx context.Context, cl *client.Client, pages []Description) {
	all, _ := Growths(ctx, cl, client.Map(pages, func(p Description) string { return p.Name })...)
	for _, s := range all {
		for i := range pages {
			if p := &pages[i]; p.Name == s.Topic {
				p.Growth = &s
				p.Notes = append(p.Notes, HeldText(s)+"; to stop waiting: "+OpenCommand(s.Topic))
			}
		}
	}
}
