package debug

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/admins"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// index describes a bundle. It becomes index.json.
type index struct {
	MadeAt  string    `json:"made_at"`
	Klamm   string    `json:"klamm"`
	Go      string    `json:"go"`
	OS      string    `json:"os"`
	Arch    string    `json:"arch"`
	Cluster string    `json:"cluster_id"`
	Files   []part    `json:"files"`
	Missing []missing `json:"missing"`
}

// part is a file of a bundle.
type part struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// missing is a file that could not be collected.
type missing struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// The limits of each file in a bundle.
const (
	partWithin = 10 * time.Second
	partMost   = 64 << 20
)

// bundle returns klamm debug bundle.
func bundle(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "bundle FILE.zip", Short: "Collect diagnostics of the cluster in one file, without secrets", Args: app.Exactly("FILE.zip"),
		Long: "Collect diagnostics of the cluster in one file, to attach to a bug report: versions,\nconfiguration, metadata, groups, log directories, logs, metrics and goroutines. The file has no\n" +
			"records, and secrets are removed from configuration and logs. If a part cannot be collected,\nindex.json says why, and the exit code is 7.",
		Example: "  klamm debug bundle cluster.zip\n  klamm debug bundle cluster.zip --admin 10.0.0.5:9644",
	}
	admin := adminFlag(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		path := args[0]
		if _, err := os.Lstat(path); err == nil {
			return &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("%s exists already", path), Try: "another name"}
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			md, err := cl.Admin.Metadata(ctx)
			if err != nil {
				return failure.Wrap(err, "could not read the metadata")
			}
			file, err := os.CreateTemp(filepath.Dir(path), ".klamm-bundle-*")
			if err != nil {
				return failure.Input(err, "could not write %s", path)
			}
			defer os.Remove(file.Name()) // fails after the rename, which is fine
			defer file.Close()
			b := &bundling{a: a, ctx: ctx, cl: cl, md: md, out: zip.NewWriter(file), index: index{
				MadeAt: a.Time().UTC().Format(time.RFC3339), Klamm: app.Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH, Cluster: md.Cluster,
				Files: []part{}, Missing: []missing{},
			}}
			b.fill(*admin)
			for _, step := range []func() error{ctx.Err, b.end, file.Sync, file.Close, func() error { return os.Rename(file.Name(), path) }} {
				if err := step(); err != nil {
					return failure.Wrap(err, "could not write %s", path)
				}
			}
			a.Say("wrote %s with %s; secrets were removed, but check it before you share it", path, humanize.Count(len(b.index.Files), "file"))
			if n := len(b.index.Missing); n > 0 {
				return &failure.Error{Code: failure.CodePartly, What: fmt.Sprintf("%s could not be collected", humanize.Count(n, "file")), Why: b.index.Missing[0].Name + ": " + b.index.Missing[0].Why, Try: "index.json in " + path + ", which says why"}
			}
			return nil
		})
	}
	return c
}

// bundling is a bundle that is being written.
type bundling struct {
	a     *app.App
	ctx   context.Context
	cl    *client.Client
	md    kadm.Metadata
	out   *zip.Writer
	index index
}

// add adds a file to the bundle, or notes why it is missing.
func (b *bundling) add(name string, make func(ctx context.Context, w io.Writer) error) {
	ctx, cancel := context.WithTimeout(b.ctx, partWithin)
	defer cancel()
	var text bytes.Buffer
	if err := make(ctx, &text); err != nil {
		b.lack(name, err)
		if text.Len() == 0 {
			return
		}
	}
	w, err := b.out.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: b.a.Time()})
	if err == nil {
		_, err = w.Write(text.Bytes())
	}
	if err != nil {
		b.lack(name, err)
		return
	}
	b.index.Files = append(b.index.Files, part{name, int64(text.Len())})
}

// addJSON is like add, for a value that becomes JSON.
func (b *bundling) addJSON(name string, get func(ctx context.Context) (any, error)) {
	b.add(name, func(ctx context.Context, w io.Writer) error {
		v, err := get(ctx)
		if v == nil {
			return err
		}
		return errors.Join(app.PrintJSON(w, v), err)
	})
}

// lack notes a missing file.
func (b *bundling) lack(name string, err error) {
	why := failure.From(err).Error()
	b.index.Missing = append(b.index.Missing, missing{name, why})
	b.a.Say("missing %s: %s", name, why)
}

// end writes the index and closes the file.
func (b *bundling) end() error {
	w, err := b.out.CreateHeader(&zip.FileHeader{Name: "index.json", Method: zip.Deflate, Modified: b.a.Time()})
	if err != nil {
		return err
	}
	return errors.Join(app.PrintJSON(w, b.index), b.out.Close())
}

// fill adds all files.
func (b *bundling) fill(admin string) {
	b.addJSON("metadata.json", func(context.Context) (any, error) { return newClusterPage(b.md), nil })
	b.addJSON("api-versions.json", b.versions)
	b.brokerConfigs()
	b.addJSON("topic-configs.json", b.topicConfigs)
	b.addJSON("log-dirs.json", b.logDirs)
	b.addJSON("groups.json", func(ctx context.Context) (any, error) {
		pages, fails, err := groups.DescribeAll(ctx, b.cl, nil, groups.WithOffsets)
		if err != nil {
			return nil, err
		}
		if len(fails) > 0 {
			err = fails[0]
		}
		return append([]groups.Description{}, pages...), err
	})
	scrub := newScrubber()
	for _, at := range admins.Find(b.ctx, b.a.Web(), b.cl, b.md.Brokers, b.md.Cluster, admin) {
		node := "node-" + strconv.Itoa(int(at.Node))
		if at.Node < 0 {
			node = "node"
		}
		for _, p := range []struct{ name, path string }{
			{"logs.jsonl", "/debug/logs"}, {"metrics.txt", "/metrics"}, {"metrics-detail.txt", "/metrics/detail"}, {"goroutines.txt", "/debug/pprof/goroutine?debug=1"}, {"clients.json", "/clients"},
		} {
			b.add(node+"/"+p.name, func(ctx context.Context, w io.Writer) error {
				if at.Err != nil {
					return at.Err
				}
				var text bytes.Buffer
				if err := at.Get(ctx, p.path, partMost, &text); err != nil {
					return err
				}
				_, err := w.Write(scrub.line(text.Bytes()))
				return err
			})
		}
	}
}

// versions returns the API versions of all brokers.
func (b *bundling) versions(ctx context.Context) (any, error) {
	answers, err := b.cl.Admin.ApiVersions(ctx)
	if err != nil {
		return nil, err
	}
	var rows []health.API
	var errs []error
	for _, v := range answers.Sorted() {
		if v.Err != nil {
			errs = append(errs, fmt.Errorf("broker %d: %w", v.NodeID, v.Err))
			continue
		}
		rows = append(rows, health.APIs(v.NodeID, v.Raw())...)
	}
	return rows, errors.Join(errs...)
}

// brokerConfigs adds the configuration of each broker.
func (b *bundling) brokerConfigs() {
	names := humanize.IDTexts(b.md.Brokers.NodeIDs())
	ctx, cancel := context.WithTimeout(b.ctx, partWithin)
	defer cancel()
	configs := settings.Describe(ctx, b.cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: names})
	for _, n := range names {
		b.addJSON("node-"+n+"/config.json", func(context.Context) (any, error) {
			if r := configs[n]; r.Err != nil {
				return nil, r.Err
			}
			return withoutSecrets(configs[n].Rows), nil
		})
	}
}

// topicConfig is the configuration of a topic.
type topicConfig struct {
	Topic   string         `json:"topic"`
	Configs []settings.Row `json:"configs"`
}

// topicConfigs returns the configuration of all topics. It asks for 500 at a time.
func (b *bundling) topicConfigs(ctx context.Context) (any, error) {
	list := []topicConfig{}
	var errs []error
	for part := range slices.Chunk(b.md.Topics.Names(), 500) {
		configs := settings.Describe(ctx, b.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: part})
		for _, n := range part {
			if r := configs[n]; r.Err != nil {
				errs = append(errs, fmt.Errorf("topic %s: %w", n, r.Err))
			} else {
				list = append(list, topicConfig{n, withoutSecrets(r.Rows)})
			}
		}
	}
	slices.SortStableFunc(list, func(x, y topicConfig) int { return strings.Compare(x.Topic, y.Topic) })
	return list, errors.Join(errs...)
}

// dirLine is a log directory of a broker.
type dirLine struct {
	NodeID     int32     `json:"node_id"`
	Dir        string    `json:"directory"`
	Total      int64     `json:"total_bytes"`  // -1 if unknown
	Usable     int64     `json:"usable_bytes"` // -1 if unknown
	Error      string    `json:"error,omitempty"`
	Partitions []logLine `json:"partitions"`
}

// logLine is the log of a partition in a log directory.
type logLine struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	OffsetLag int64  `json:"offset_lag"`
	Future    bool   `json:"future"`
}

// logDirs returns the log directories of all brokers.
func (b *bundling) logDirs(ctx context.Context) (any, error) {
	dirs, err := b.cl.Admin.DescribeAllLogDirs(ctx, nil)
	list := []dirLine{}
	for _, d := range dirs.Sorted() {
		l := dirLine{NodeID: d.Broker, Dir: d.Dir, Total: d.TotalBytes, Usable: d.UsableBytes, Error: errorName(d.Err), Partitions: []logLine{}}
		for _, p := range d.Topics.Sorted() {
			l.Partitions = append(l.Partitions, logLine{p.Topic, p.Partition, p.Size, p.OffsetLag, p.IsFuture})
		}
		list = append(list, l)
	}
	if len(list) == 0 && err != nil {
		return nil, err
	}
	return list, err
}
