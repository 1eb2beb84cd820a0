package topic

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/settings"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// page is the output of describe for one topic.
type page struct {
	Name     string   `json:"name"`
	TopicID  string   `json:"topic_id"`
	Internal bool     `json:"internal"`
	Healthy  bool     `json:"healthy"`
	Health   string   `json:"health"`
	Notes    []string `json:"notes,omitempty"`
	Records  int64    `json:"records"` // upper bound: the offsets between start and end
	Bytes    int64    `json:"bytes"`   // -1 if unknown
	// Rates are those of the last minute, from the records' timestamps, or measured with --rate. null if unknown.
	RecordRate *float64  `json:"records_per_second"`
	ByteRate   *float64  `json:"bytes_per_second"` // only with --rate
	LastRecord *string   `json:"last_record_time"` // the greatest timestamp; null if unknown
	Partitions []index   `json:"partitions"`
	Configs    []setting `json:"configs"` // keys that differ from the default
	// Compaction is null if the topic is not compacted.
	Compaction *compaction `json:"compaction"`
	Groups     []lag       `json:"groups"` // groups with committed offsets in the topic; null with --no-groups
	last       int64
	window     string // the period of the rates, for people
}

// index is one partition of a page.
type index struct {
	Partition   int32    `json:"partition"`
	Leader      int32    `json:"leader"`
	LeaderEpoch int32    `json:"leader_epoch"`
	Replicas    []int32  `json:"replicas"`
	ISR         []int32  `json:"isr"`
	Start       int64    `json:"start_offset"`
	End         int64    `json:"end_offset"`
	Bytes       int64    `json:"bytes"`
	RecordRate  *float64 `json:"records_per_second"`
	ByteRate    *float64 `json:"bytes_per_second"`
	LastRecord  *string  `json:"last_record_time"`
	last        int64
}

// setting is one configuration value of a page.
type setting struct {
	Key    string  `json:"key"`
	Value  *string `json:"value"`
	Source string  `json:"source"` // the protocol's name
	from   string  // for people
}

// describe returns klamm topic describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the health and details of topics", Args: app.AtLeastOne("NAME"),
		Example: "  klamm topic describe orders\n  klamm topic describe orders --watch\n  klamm topic describe orders --rate 5s      # measure records/s and bytes/s for 5 seconds\n  klamm topic describe 'shop-*' -o json",
	}
	form := app.OutputFlag(c)
	noGroups := c.Flags().Bool("no-groups", false, "leave out the consumer groups")
	rate := app.DurationFlag(c, "rate", 0, "measure the rates for this time (default: use the timestamps of the last minute)")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			topics, fails, err := find(ctx, a, c, cl, args)
			if err != nil {
				return err
			}
			pages := look(ctx, cl, topics, a.Time(), *rate, !*noGroups)
			return cmp.Or(app.PrintPages(a, form, asked(args), app.List[page]{
				Items: pages,
				Columns: []app.Column[page]{
					{Name: "name"},
					{Name: "partitions", Text: func(p page) string { return fmt.Sprint(len(p.Partitions)) }},
					{Name: "records"}, {Name: "bytes"}, {Name: "health"},
				},
			}, func(w io.Writer, p page) { p.print(w, a.Time(), form.Wide()) }), app.Partly(a, len(pages), fails))
		})
	}
	a.Watchable(c)
	return c
}

// asked returns the number of topics that the arguments name. A pattern counts as several, even if it matches only one.
func asked(args []string) int {
	if slices.ContainsFunc(args, isPattern) {
		return len(args) + 1
	}
	return len(args)
}

// measured holds the end offsets and sizes of logs at one moment.
type measured struct {
	at    time.Time
	ends  map[kadm.Partition]kadm.ListedOffset
	err   error // why an end is missing
	bytes map[kadm.Partition]int64
}

// look collects the details of topics, with a few requests for all of them. It leaves out what the brokers do not report.
// If window is above zero, it measures rates for that time.
func look(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, now time.Time, window time.Duration, groups bool) []page {
	if len(topics) == 0 {
		return nil
	}
	var starts, newest, recent map[kadm.Partition]kadm.ListedOffset
	var configs map[string]*settings.Resource
	var m measured
	var wg sync.WaitGroup
	wg.Go(func() { m = measure(ctx, cl, topics) })
	wg.Go(func() { starts, _ = offsets(ctx, cl, topics, atStart) })
	wg.Go(func() { newest, _ = offsets(ctx, cl, topics, atNewest) })
	wg.Go(func() { recent, _ = offsets(ctx, cl, topics, now.Add(-time.Minute).UnixMilli()) })
	wg.Go(func() {
		configs = settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(topics)})
	})
	wg.Wait()
	var later *measured
	if window > 0 && client.Sleep(ctx, window) {
		l := measure(ctx, cl, topics)
		later = &l
	}
	var by map[string][]lag
	var note string
	if groups {
		by, note = readers(ctx, cl, topics, m.ends)
	}
	var pages []page
	for _, t := range topics {
		p := page{Name: t.Topic, TopicID: uuidText(t.ID), Internal: t.IsInternal, Bytes: -1, Partitions: []index{}, last: -1, window: "in the last minute"}
		if window > 0 {
			p.window = "for " + humanize.Duration(window)
		}
		silent := 0
		for _, d := range t.Partitions.Sorted() {
			i := index{Partition: d.Partition, Leader: d.Leader, LeaderEpoch: d.LeaderEpoch, Replicas: d.Replicas, ISR: d.ISR, Start: -1, End: -1, Bytes: -1, last: -1}
			key := key(d)
			if o, ok := starts[key]; ok {
				i.Start = o.Offset
			}
			if o, ok := m.ends[key]; ok {
				i.End = o.Offset
			} else if d.Leader >= 0 {
				silent++
			}
			if n, ok := m.bytes[key]; ok {
				i.Bytes = n
			}
			if o, ok := newest[key]; ok && o.Offset >= 0 && o.Timestamp >= 0 {
				i.last, i.LastRecord = o.Timestamp, kmsg.StringPtr(humanize.Time(o.Timestamp))
			}
			if later != nil {
				i.RecordRate, i.ByteRate = m.rates(*later, key)
			} else if o, ok := recent[key]; ok && i.End >= 0 {
				i.RecordRate = lastMinute(o, i, now)
			}
			p.add(i)
		}
		if silent > 0 && m.err != nil {
			p.Notes = append(p.Notes, fmt.Sprintf("could not read the offsets of %s: %v", humanize.Count(silent, "partition"), m.err))
		}
		minISR := 1
		of := configs[t.Topic]
		if n, ok := of.Int("min.insync.replicas"); ok {
			minISR = int(n)
		}
		p.Healthy, p.Health = health(t.Partitions.Sorted(), minISR)
		if of.Err == nil {
			p.configured(of)
		} else {
			p.Notes = append(p.Notes, fmt.Sprintf("could not read the configuration: %v", of.Err))
		}
		if strings.Contains(of.Value("cleanup.policy"), "compact") {
			p.Compaction = compactionOf(ctx, cl, t)
		}
		if note != "" {
			p.Notes = append(p.Notes, note)
		}
		if p.Groups = by[t.Topic]; p.Groups == nil && by != nil {
			p.Groups = []lag{}
		}
		pages = append(pages, p)
	}
	return pages
}

// measure reads the end offsets and sizes of all partitions.
func measure(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail) measured {
	m := measured{at: time.Now()}
	m.ends, m.err = offsets(ctx, cl, topics, atEnd)
	m.bytes = sizes(ctx, cl, topics, false)
	return m
}

// rates returns records and bytes per second between two measurements. A rate is unknown if the log became smaller,
// because old records were deleted.
func (m measured) rates(later measured, key kadm.Partition) (records, bytes *float64) {
	took := later.at.Sub(m.at).Seconds()
	from, ok := m.ends[key]
	to, too := later.ends[key]
	if ok && too && took > 0 && to.Offset >= from.Offset {
		r := float64(to.Offset-from.Offset) / took
		records = &r
	}
	before, ok := m.bytes[key]
	after, too := later.bytes[key]
	if ok && too && took > 0 && after >= before {
		r := float64(after-before) / took
		bytes = &r
	}
	return records, bytes
}

// lastMinute returns the rate of the last minute, from the records' timestamps. It returns nil if the timestamps are ahead
// of the clock, because then they do not say when a record was written.
func lastMinute(first kadm.ListedOffset, i index, now time.Time) *float64 {
	if i.last > now.Add(10*time.Second).UnixMilli() {
		return nil
	}
	r := 0.0
	if first.Offset >= 0 {
		r = float64(max(i.End-first.Offset, 0)) / 60
	}
	return &r
}

// add adds a partition to the page and its totals.
func (p *page) add(i index) {
	if i.Start >= 0 && i.End >= 0 {
		p.Records += i.End - i.Start
	}
	if i.Bytes >= 0 {
		p.Bytes = max(p.Bytes, 0) + i.Bytes
	}
	if i.RecordRate != nil {
		p.RecordRate = plus(p.RecordRate, *i.RecordRate)
	}
	if i.ByteRate != nil {
		p.ByteRate = plus(p.ByteRate, *i.ByteRate)
	}
	if i.last > p.last {
		p.last, p.LastRecord = i.last, i.LastRecord
	}
	p.Partitions = append(p.Partitions, i)
}

// health reports whether all partitions can be written and all replicas are in sync, and describes it in one line.
func health(partitions []kadm.PartitionDetail, minISR int) (bool, string) {
	leaderless, thin, few := 0, 0, 0
	for _, p := range partitions {
		if p.Leader < 0 {
			leaderless++
		}
		if len(p.ISR) < len(p.Replicas) {
			thin++
		}
		if p.Leader >= 0 && settings.RefusesAcksAll(p, minISR) {
			few++
		}
	}
	all := humanize.Count(len(partitions), "partition")
	switch {
	case leaderless > 0:
		return false, fmt.Sprintf("unhealthy: %d of %s without a leader, %d with replicas out of sync", leaderless, all, thin)
	case few > 0:
		return false, fmt.Sprintf("unhealthy: %d of %s with fewer replicas in sync than min.insync.replicas=%d, so that acks=all fails", few, all, minISR)
	case thin > 0:
		return false, fmt.Sprintf("degraded: %d of %s with replicas out of sync", thin, all)
	}
	return true, fmt.Sprintf("healthy: %s, each with a leader and all replicas in sync", all)
}

// configured adds the keys that differ from the default.
func (p *page) configured(of *settings.Resource) {
	p.Configs = []setting{}
	for _, r := range of.Rows {
		if !r.IsDefault() {
			p.Configs = append(p.Configs, setting{r.Key, r.Value, r.Source, r.FromText()})
		}
	}
}

// print writes the page for people.
func (p *page) print(w io.Writer, now time.Time, wide bool) {
	fmt.Fprintf(w, "%s   %s, about %s", p.Name, humanize.Count(len(p.Partitions), "partition"), humanize.Count(p.Records, "record"))
	if p.Bytes >= 0 {
		fmt.Fprintf(w, ", %s", humanize.Bytes(p.Bytes))
	}
	if p.RecordRate != nil {
		fmt.Fprintf(w, ", %s", humanize.Rate(p.RecordRate))
		if p.ByteRate != nil {
			fmt.Fprintf(w, " and %s/s", humanize.Bytes(int64(*p.ByteRate)))
		}
		fmt.Fprintf(w, " %s", p.window)
	}
	fmt.Fprintf(w, "\n%s\n", p.Health)
	if p.LastRecord != nil {
		fmt.Fprintf(w, "last record %s, %s\n", *p.LastRecord, ago(now.Sub(time.UnixMilli(p.last))))
	}
	if p.Compaction != nil {
		fmt.Fprintln(w, p.Compaction.text(p.Bytes, now))
	}
	for _, n := range p.Notes {
		fmt.Fprintln(w, n)
	}
	fmt.Fprintln(w)
	p.printPartitions(w, wide)
	if p.Configs != nil {
		p.printConfigs(w)
	}
	if len(p.Groups) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, wide, p.Groups, []app.Column[lag]{{Name: "group"}, {Name: "state"}, {Name: "lag"}})
	}
	fmt.Fprintf(w, "\nMore: klamm topic config %s --all", p.Name)
	if len(p.Groups) > 0 {
		fmt.Fprintf(w, "   klamm group describe %s", p.Groups[0].Group)
	}
	if p.Records > 0 {
		fmt.Fprintf(w, "   klamm consume %s -o start -n 10", p.Name)
	}
	fmt.Fprintln(w)
}

// printPartitions prints a row for each partition.
func (p *page) printPartitions(w io.Writer, wide bool) {
	_ = app.PrintTable(w, wide, p.Partitions, []app.Column[index]{
		{Name: "partition"}, {Name: "leader"}, {Name: "replicas"}, {Name: "in_sync", JSON: "isr"}, {Name: "start", JSON: "start_offset"}, {Name: "end", JSON: "end_offset"},
		{Name: "size", Text: func(i index) string {
			if i.Bytes < 0 {
				return "-"
			}
			return humanize.Bytes(i.Bytes)
		}},
		{Name: "rate", Text: func(i index) string { return humanize.Rate(i.RecordRate) }}, {Name: "last_record", JSON: "last_record_time"},
		{Name: "epoch", JSON: "leader_epoch", Wide: true},
	})
}

// printConfigs prints a row for each key that differs from the default.
func (p *page) printConfigs(w io.Writer) {
	if len(p.Configs) == 0 {
		fmt.Fprintln(w, "\nConfiguration: defaults")
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Configs, []app.Column[setting]{
		{Name: "configuration", JSON: "key"}, {Name: "value", Text: func(c setting) string { return settings.ValueText(c.Value, false) }},
		{Name: "source", Text: func(c setting) string { return c.from }},
	})
}

// ago returns how long ago something was.
func ago(d time.Duration) string {
	if d < 0 {
		return humanize.Duration(-d) + " ahead of this machine's clock"
	}
	return humanize.Duration(d) + " ago"
}
