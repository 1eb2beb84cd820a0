package kafka

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/humanize"
)

// logDirsTool shows where brokers store partitions, and how large they are.
func logDirsTool() tool {
	return tool{
		name: "kafka-log-dirs", short: "Show log directories and their sizes, like kafka-log-dirs.sh",
		about: "This tool helps to query log directory usage on the specified brokers.",
		example: `  klamm kafka-log-dirs --bootstrap-server localhost:9092 --describe
  klamm kafka-log-dirs --bootstrap-server localhost:9092 --describe --topic-list orders,payments | tail -1`,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.Bool("describe", false, "Describe the log directories.")
			f.String("topic-list", "", "The comma-separated `topics`. All topics if it is missing.")
			f.String("broker-list", "", "The comma-separated `ids` of the brokers. All brokers if it is missing.")
		},
		run: runLogDirs,
	}
}

// The JSON of kafka-log-dirs, with the fields in the order of Java's tool.
type (
	logDirsJSON struct {
		Brokers []logDirsBroker `json:"brokers"`
		Version int             `json:"version"`
	}
	logDirsBroker struct {
		Broker  int32     `json:"broker"`
		LogDirs []logsDir `json:"logDirs"`
	}
	logsDir struct {
		Partitions []logsPartition `json:"partitions"`
		Error      *string         `json:"error"`
		LogDir     string          `json:"logDir"`
	}
	logsPartition struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
)

// runLogDirs is kafka-log-dirs.
func runLogDirs(r *run) error {
	if err := r.need("bootstrap-server", "describe"); err != nil {
		return err
	}
	split := func(s string) []string { return strings.FieldsFunc(s, func(c rune) bool { return c == ',' }) }
	if err := r.admin(); err != nil {
		return err
	}
	brokers, err := r.cl.Admin.ListBrokers(r.ctx)
	if err != nil {
		return err
	}
	ids := brokers.NodeIDs()
	if asked := split(r.text("broker-list")); len(asked) > 0 {
		missing := slices.DeleteFunc(slices.Clone(asked), func(s string) bool {
			return slices.ContainsFunc(ids, func(id int32) bool { return fmt.Sprint(id) == s })
		})
		if len(missing) > 0 {
			return saysf("ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s", strings.Join(missing, ","), humanize.IDs(ids))
		}
		ids = slices.DeleteFunc(ids, func(id int32) bool { return !slices.Contains(asked, fmt.Sprint(id)) })
	}
	r.println("Querying brokers for log directories information")
	topics := split(r.text("topic-list"))
	out := logDirsJSON{Brokers: []logDirsBroker{}, Version: 1}
	for _, id := range ids {
		dirs, err := r.cl.Admin.DescribeBrokerLogDirs(r.ctx, id, nil)
		if err != nil {
			return saysf("%s", caused(err))
		}
		b := logDirsBroker{Broker: id, LogDirs: []logsDir{}}
		for _, d := range dirs.Sorted() {
			b.LogDirs = append(b.LogDirs, newLogsDir(d, topics))
		}
		out.Brokers = append(out.Brokers, b)
	}
	r.printf("Received log directory information from brokers %s\n", humanize.IDs(ids))
	return json.NewEncoder(r.out).Encode(out)
}

// newLogsDir returns a log directory with the partitions of the given topics, or of all.
func newLogsDir(d kadm.DescribedLogDir, topics []string) logsDir {
	dir := logsDir{LogDir: d.Dir, Partitions: []logsPartition{}}
	if k, ok := d.Err.(*kerr.Error); ok {
		class := "org.apache.kafka.common.errors." + exception(k)
		dir.Error = &class
	}
	for _, p := range d.Topics.Sorted() {
		if len(topics) == 0 || slices.Contains(topics, p.Topic) {
			dir.Partitions = append(dir.Partitions, logsPartition{fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Size, p.OffsetLag, p.IsFuture})
		}
	}
	return dir
}
