package herder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

// TableWaiting is the state of a table whose connector runs, and has not created it yet.
const TableWaiting reports.State = "waiting"

// TableRef names a table, with what is known about it without its store.
type TableRef struct {
	// Name has the namespace and the name, with periods between them.
	Name      string   `json:"name"`
	Connector string   `json:"connector"`
	Topics    []string `json:"topics"`
}

// TableInfo describes a table. It has no secrets.
type TableInfo struct {
	TableRef
	// State is the worst state of the connector and its tasks, or TableWaiting. Error is the first error or outage among them.
	State    reports.State `json:"state"`
	Error    string        `json:"error,omitempty"`
	Warnings []string      `json:"warnings,omitempty"`
	// Lag counts the committed offsets of its topics that the table lacks. It is nil if that is unknown.
	Lag *int64 `json:"lag"`
	// Unknown says why Stored or Lag is missing.
	Unknown string `json:"unknown,omitempty"`
	// Stored is nil if the table does not exist yet, or is Unreadable.
	Stored     *StoredTable `json:"stored"`
	Unreadable bool         `json:"unreadable,omitempty"`
	// Shared says that another connector writes a table with this name.
	Shared bool `json:"shared,omitempty"`
	// Login says that the readers of the worker's catalog have to log in.
	Login bool `json:"login,omitempty"`
	// Partitions are left out of lists.
	Partitions []TablePartition `json:"partitions,omitempty"`
}

// StoredTable is what a catalog says about a table. Its fields mirror [connect.Table].
type StoredTable struct {
	Location         string            `json:"location"`
	MetadataLocation string            `json:"metadata_location"`
	CatalogURI       string            `json:"catalog_uri,omitempty"`
	CatalogWarehouse string            `json:"catalog_warehouse,omitempty"`
	ReaderProperties map[string]string `json:"reader_properties,omitempty"`
	// Topics also has those that the connector no longer reads.
	Topics []string `json:"topics"`
	// Columns are left out of lists.
	Columns     []TableColumn `json:"columns,omitempty"`
	Key         []string      `json:"key,omitempty"`
	PartitionBy []string      `json:"partition_by,omitempty"`
	Rows        int64         `json:"rows"`
	DataFiles   int64         `json:"data_files"`
	DeleteFiles int64         `json:"delete_files"`
	Bytes       int64         `json:"bytes"`
	Snapshots   int           `json:"snapshots"`
	Committed   time.Time     `json:"committed,omitzero"`
}

// TableColumn is a column at the top level of a table.
type TableColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// TablePartition says how far a table has come in a partition. Each number is nil if it is unknown.
type TablePartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Next is the first offset that the table lacks, and End the offset after the last committed record.
	Next *int64 `json:"next"`
	End  *int64 `json:"end"`
	Lag  *int64 `json:"lag"`
}

// Ref returns the names of the table.
func (t *Table) Ref() TableRef {
	return TableRef{Name: t.Name.String(), Connector: t.Connector.Name, Topics: t.Topics}
}

// DescribeTables loads and describes tables. What it cannot find out about one of them in time is in its Unknown.
func (h *Herder) DescribeTables(ctx context.Context, tables []*Table, how Loading) ([]TableInfo, error) {
	connectors := store.Snapshot{}
	for _, t := range tables {
		connectors[t.Connector.Name] = t.Connector
	}
	statuses, err := h.Statuses(ctx, connectors)
	if err != nil {
		return nil, err
	}

	// The ends come second, so that no table is ahead of them.
	LoadTables(ctx, tables, how)
	bounds := h.boundsOf(ctx, tables)

	infos := []TableInfo{}
	for _, t := range tables {
		info := TableInfo{TableRef: t.Ref(), Stored: t.describeStored(), Unreadable: t.Problem != nil}
		info.setStatus(statuses[t.Connector.Name])
		info.setLag(t, bounds[t.Connector.Name])
		if t.Stored == nil && t.Problem == nil && info.State == reports.Running {
			info.State = TableWaiting
		}

		const partitionBytes, textCopies = 512, 8
		size := partitionBytes*(1+len(info.Partitions)) + textCopies*len(info.Error+strings.Join(info.Warnings, ""))
		if err := budget.FromContext(ctx).Charge("the response", int64(size)); err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}

	return infos, nil
}

func (t *Table) describeStored() *StoredTable {
	s := t.Stored
	if s == nil {
		return nil
	}

	return &StoredTable{
		Location:         s.Location,
		MetadataLocation: s.MetadataLocation,
		CatalogURI:       client.WithoutPasswords(s.CatalogURI),
		CatalogWarehouse: s.CatalogWarehouse,
		ReaderProperties: s.ReaderProperties,
		Topics:           t.Sources(),
		Columns:          client.Map(s.Columns, func(c connect.TableColumn) TableColumn { return TableColumn(c) }),
		Key:              s.Key,
		PartitionBy:      s.PartitionBy,
		Rows:             s.Rows,
		DataFiles:        s.DataFiles,
		DeleteFiles:      s.DeleteFiles,
		Bytes:            s.Bytes,
		Snapshots:        s.Snapshots,
		Committed:        s.Committed,
	}
}

func (i *TableInfo) setStatus(s Status) {
	i.State = reports.Running
	if len(s.Tasks) == 0 && s.Connector.State == store.StateRunning {
		i.State = reports.Starting
	}

	jobs := append([]JobStatus{s.Connector}, client.Map(s.Tasks, func(t TaskStatus) JobStatus { return t.JobStatus })...)
	for _, job := range jobs {
		state := stateOf(store.Status{State: job.State, Trace: job.Trace})
		if worse := reports.Worse(i.State, state); worse != i.State {
			i.State, i.Error = worse, cmp.Or(job.Trace, i.Error)
		}
		i.Error = cmp.Or(i.Error, job.Trace)
		i.Warnings = append(i.Warnings, job.Warnings...)
	}

	slices.Sort(i.Warnings)
	i.Warnings = slices.Compact(i.Warnings)
}

func (i *TableInfo) setLag(t *Table, b *topicBounds) {
	problem := cmp.Or(t.Problem, b.problem)
	var total int64
	for _, topic := range t.Topics {
		if len(b.ends[topic]) == 0 {
			problem = cmp.Or(problem, fmt.Errorf("the offsets of topic %s are unknown", topic))
		}

		for _, end := range b.ends[topic] {
			start, known := b.starts.Lookup(topic, end.Partition)
			if err := cmp.Or(end.Err, start.Err); err != nil || !known {
				problem = cmp.Or(problem, fmt.Errorf("the offsets of topic %s are unknown: %w", topic, cmp.Or(err, errNoAnswer)))
				continue
			}

			p := TablePartition{Topic: topic, Partition: end.Partition, End: new(end.Offset)}
			if t.Problem == nil {
				p.Next = new(t.next(connect.TopicPartition{Topic: topic, Partition: end.Partition}, start.Offset))
				p.Lag = new(max(end.Offset-*p.Next, 0))
				total += *p.Lag
			}
			i.Partitions = append(i.Partitions, p)
		}
	}

	slices.SortFunc(i.Partitions, func(a, b TablePartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if problem != nil {
		i.Unknown = problem.Error()
	} else {
		i.Lag = &total
	}
}

var errNoAnswer = errors.New("a broker did not answer")

// next returns the first offset that the table lacks in a partition whose log begins at start.
func (t *Table) next(p connect.TopicPartition, start int64) int64 {
	if t.Stored != nil {
		if next, ok := t.Stored.Next[p]; ok {
			return next
		}
	}
	return start
}

// topicBounds are the first offsets and the committed ends of some topics. problem is why some may be missing.
type topicBounds struct {
	starts, ends kadm.ListedOffsets
	problem      error
}

// boundsOf returns the bounds of the tables' topics by connector. Connectors with the worker's own connection share two requests.
func (h *Herder) boundsOf(ctx context.Context, tables []*Table) map[string]*topicBounds {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	byConnection := map[string][]*Table{}
	for _, t := range tables {
		connection := ""
		if t.spec != nil && len(t.spec.Config.Prefixed("consumer.override.")) > 0 { // it may read another cluster
			connection = t.Connector.Name
		}
		byConnection[connection] = append(byConnection[connection], t)
	}

	var wg sync.WaitGroup
	defer wg.Wait()

	all := map[string]*topicBounds{}
	for connection, own := range byConnection {
		b := new(topicBounds)
		var topics []string
		for _, t := range own {
			all[t.Connector.Name] = b
			topics = append(topics, t.Topics...)
		}
		slices.Sort(topics)

		read := func(cl *client.Client) error { return b.read(ctx, cl, slices.Compact(topics)) }
		wg.Go(func() {
			if connection == "" {
				b.problem = h.withClient(ctx, func(_ context.Context, cl *client.Client) error { return read(cl) })
			} else if err := task.WithClient(ctx, own[0].spec, "consumer", read); err != nil {
				b.problem = errors.New(own[0].spec.Scrub(err.Error()))
			}
		})
	}

	return all
}

// read fails only if it finds nothing. A partition without an answer leaves only its own table's lag unknown.
func (b *topicBounds) read(ctx context.Context, cl *client.Client, topics []string) error {
	details, err := cl.Admin.ListTopics(ctx, topics...)
	if _, isRefusal := errors.AsType[*kadm.AuthError](err); err != nil && !isRefusal {
		return fmt.Errorf("the offsets of the topics are unknown: %w", err)
	}

	b.starts, _ = cl.Admin.ListStartOffsets(ctx, topics...)
	b.ends, _ = cl.Admin.ListCommittedOffsets(ctx, topics...)

	// The answers leave out the partitions of a broker that could not be reached.
	for _, topic := range details {
		for id := range topic.Partitions {
			if _, ok := b.ends.Lookup(topic.Topic, id); !ok && b.ends[topic.Topic] != nil {
				b.ends[topic.Topic][id] = kadm.ListedOffset{Topic: topic.Topic, Partition: id, Err: errNoAnswer}
			}
		}
	}

	return nil
}
