package properties

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/dump"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/security/scram"
)

// users returns klamm config users.
func users(a *app.App) *cobra.Command {
	var cluster string
	c := &cobra.Command{
		Use: "users PATH", Short: "Bring the users of a Kafka cluster and their passwords to a new cluster", Args: app.Exactly("PATH"),
		Example: `  klamm config users /var/lib/kafka/__cluster_metadata-0 >> server.properties
  klamm config users users.txt >> server.properties                             # with ZooKeeper
  klamm config users server.properties --from-store 4L6g3nShT-eMCtK--X86sw >> server.properties`,
		Long: `Print the users who authenticate with SCRAM as a line for the server.properties of a new cluster, which creates
them when it starts for the first time. They keep their passwords: the line has the salted keys by which a
broker checks them.

PATH is the directory of the metadata log on a controller, which may be running. With ZooKeeper, it is a
file with what kafka-configs.sh --zookeeper zk1:2181 --describe --entity-type users prints.
With --from-store, it is the new server.properties, and the users are read from its store of tiered storage.
Users that this file already has keep its passwords.`,
		RunE: func(c *cobra.Command, args []string) error {
			read := func() ([]node.StoredUser, error) { return readUsers(c.Context(), args[0]) }
			if c.Flags().Changed("from-store") {
				read = func() ([]node.StoredUser, error) { return storedUsers(a, c, args[0], cluster) }
			}
			all, err := read()
			if err == nil {
				all, err = currentUsers(all)
			}
			if f, ok := errors.AsType[*failure.Error](err); ok {
				return f
			}
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return failure.NotFound("file", args[0], "")
			case err != nil:
				return failure.Input(err, "could not read the users in %s", args[0])
			case len(all) == 0:
				return &failure.Error{Code: failure.CodeNotFound, What: "no users with SCRAM passwords in " + args[0], Why: "users of PLAIN are in server.properties, which klamm config migrate converts"}
			}
			var lines []string
			names := map[string]bool{}
			for _, u := range all {
				names[u.Name] = true
				lines = append(lines, strings.ReplaceAll(u.Name, `\`, `\\`)+"="+u.Mechanism.Text(*u.Credential))
			}
			fmt.Fprintf(a.Out, "klamm.first.users=%s\n", strings.Join(lines, ";\\\n  "))
			a.Say("%s; keep the file secret, and use it before the new cluster starts for the first time", humanize.Count(len(names), "user"))
			return nil
		},
	}
	c.Flags().StringVar(&cluster, "from-store", "", "read the users of the lost `CLUSTER` from the store")
	return c
}

// readUsers returns what a metadata log or the output of kafka-configs says about users.
func readUsers(ctx context.Context, path string) ([]node.StoredUser, error) {
	changes, err := []node.StoredUser(nil), error(nil)
	if st, e := os.Stat(path); e == nil && st.IsDir() {
		for range 20 { // a running node may just have written half of a batch, or removed a file
			changes, err = loggedUsers(path)
			if !errors.Is(err, dump.ErrDamaged) && !errors.Is(err, fs.ErrNotExist) || !client.Sleep(ctx, 50*time.Millisecond) {
				break
			}
		}
	} else {
		changes, err = describedUsers(path)
	}
	return changes, err
}

// currentUsers returns the users that are left after some changes, sorted.
func currentUsers(changes []node.StoredUser) ([]node.StoredUser, error) {
	type key struct {
		name string
		m    scram.Mechanism
	}
	now := map[key]node.StoredUser{}
	for _, u := range changes {
		if now[key{u.Name, u.Mechanism}] = u; u.Credential == nil {
			delete(now, key{u.Name, u.Mechanism})
		}
	}
	var all []node.StoredUser
	for _, u := range now {
		if strings.ContainsAny(u.Name, "=;\r\n") || strings.TrimSpace(u.Name) != u.Name {
			return nil, fmt.Errorf("user %q has a character that separates users in klamm.first.users; delete the user or give it another name", u.Name)
		}
		all = append(all, u)
	}
	slices.SortStableFunc(all, func(x, y node.StoredUser) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(x.Mechanism, y.Mechanism))
	})
	return all, nil
}

// loggedUsers returns what the newest snapshot in the directory of a metadata log and the log after it say about users.
func loggedUsers(dir string) (changes []node.StoredUser, err error) {
	if inside := filepath.Join(dir, "__cluster_metadata-0"); exists(inside) {
		dir = inside
	}
	snapshots, _ := filepath.Glob(filepath.Join(dir, "*.checkpoint")) // sorted, and the pattern is valid
	segments, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	if len(snapshots)+len(segments) == 0 {
		return nil, errors.New("it has no metadata log; name the directory __cluster_metadata-0 of a controller")
	}
	codecs, from := record.NewCodecs(1), int64(0)
	read := func(file string, from int64) error {
		_, err := dump.Batches(file, math.MaxInt64, func(_ int64, b []byte) error {
			batch, _, err := record.Next(b)
			if err == nil {
				err = batch.Check()
			}
			if err != nil {
				return fmt.Errorf("%w: %w", dump.ErrDamaged, err)
			}
			if batch.IsControl() || batch.LastOffset() < from {
				return nil
			}
			return batch.Each(codecs, record.OutputLimit(len(b)), func(r record.Record) error {
				u, about, err := node.ParseStoredUser(r.Value)
				if about && err == nil {
					changes = append(changes, u)
				}
				return err
			})
		})
		if err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(file), err)
		}
		return nil
	}
	if len(snapshots) > 0 {
		newest := snapshots[len(snapshots)-1]
		offset, _, _ := strings.Cut(filepath.Base(newest), "-")
		if from, err = strconv.ParseInt(offset, 10, 64); err != nil {
			return nil, fmt.Errorf("%s is not the name of a snapshot", newest)
		}
		if err := read(newest, 0); err != nil {
			return nil, err
		}
	}
	for _, s := range segments {
		if err := read(s, from); err != nil {
			return nil, err
		}
	}
	return changes, nil
}

// exists reports whether there is a file or directory.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

var (
	userLine   = regexp.MustCompile(`(?m)user-principal '([^']+)' are (.+)$`)
	scramValue = regexp.MustCompile(`(SCRAM-SHA-\d+)=salt=([^,]+),stored_key=([^,]+),server_key=([^,]+),iterations=(\d+)`)
)

// describedUsers returns the users in what kafka-configs --zookeeper --describe --entity-type users has printed.
func describedUsers(path string) (all []node.StoredUser, err error) {
	content, err := text.ReadFile(path, text.MaxConfig)
	if err != nil {
		return nil, err
	}
	for _, line := range userLine.FindAllSubmatch([]byte(content), -1) {
		for _, v := range scramValue.FindAllSubmatch(line[2], -1) {
			m, c, err := scram.ParseCredential(fmt.Sprintf("%s$%s:%s$%s:%s", v[1], v[5], v[2], v[3], v[4]))
			if err != nil {
				return nil, fmt.Errorf("user %s: %w", line[1], err)
			}
			all = append(all, node.StoredUser{Name: string(line[1]), Mechanism: m, Credential: &c})
		}
	}
	return all, nil
}
