package debug

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/admins"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
)

// answerTimeout is how long the doctor waits for an answer.
const answerTimeout = 5 * time.Second

// way is the connection from this machine to a cluster.
type way struct {
	cl    *client.Client
	seeds []string
	seed  *kgo.Broker // the seed that answered
	md    *kmsg.MetadataResponse
}

// ask asks the seeds for the metadata. It does not use the advertised addresses, which may not be reachable.
func (w *way) ask(ctx context.Context) (check, bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // none; nil is all
	var errs []error
	for i, seed := range w.cl.SeedBrokers() {
		began := time.Now()
		res, err := req.RequestWith(ctx, seed)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		w.seed, w.md = seed, res
		addr := w.seeds[min(i, len(w.seeds)-1)]
		w.seeds = []string{addr}
		return check{"broker", ok, fmt.Sprintf("%s answered in %s; cluster %s, %s", addr, shortText(time.Since(began)), humanize.OrDash(client.Deref(res.ClusterID)), humanize.Count(len(res.Brokers), "broker")), ""}, true
	}
	f := failure.From(errors.Join(errs...))
	k := check{"broker", bad, fmt.Sprintf("%s accepts connections, but does not answer like a Kafka broker: %s", strings.Join(w.seeds, ","), f.Error()), "if it expects TLS or SASL, set -X security.protocol=... or use a profile"}
	if f.Code == failure.CodeAuth {
		k.Try = "-X security.protocol=... -X sasl.mechanism=... -X sasl.username=... -X sasl.password=..., or a profile"
	}
	if failure.Expired(errors.Join(errs...)) {
		k.Detail, k.Try = strings.Join(w.seeds, ",")+": "+f.Why, f.Try
	}
	return k, false
}

// diskLoad warns of brokers whose disks limit producers. It returns nothing if there are none.
func (w *way) diskLoad(ctx context.Context) []check {
	brokers := client.Map(w.md.Brokers, func(b kmsg.MetadataResponseBroker) int32 { return b.NodeID })

	// An application's user usually lacks the right to ask, and that is no fault of this machine or its connection.
	found := slices.DeleteFunc(health.CheckDiskLoad(ctx, w.cl, brokers), health.Result.IsUnknown)
	return client.Map(found, func(r health.Result) check {
		return check{r.Check, warn, r.Detail, strings.ReplaceAll(r.Try, "; ", "\n")}
	})
}

// needed are the APIs that klamm's commands and most clients depend on.
var needed = [...]kmsg.Key{
	kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.Heartbeat,
	kmsg.LeaveGroup, kmsg.SyncGroup, kmsg.DescribeGroups, kmsg.ListGroups, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.InitProducerID, kmsg.DescribeConfigs,
}

// versions compares the APIs of the broker with those of this client.
func (w *way) versions(ctx context.Context) []check {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "klamm", app.Version
	res, err := req.RequestWith(ctx, w.seed)
	if err != nil {
		return []check{{"apis", bad, "could not read the broker's API versions: " + failure.From(err).Error(), "a broker with Kafka 2.0 or later"}}
	}
	k := overlap(res)
	if k.Status == ok {
		if software := w.software(ctx, res); software != "" {
			k.Detail = software + "; " + k.Detail
		}
	}
	return []check{k}
}

// configs asks the seed, because the advertised addresses may not work, for the configuration of brokers. A broker only
// describes its own, and the id of the one that answers is unknown.
func (w *way) configs(ctx context.Context, brokers []kmsg.MetadataResponseBroker, keys ...string) map[string]string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range brokers {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.NodeID)), keys
		req.Resources = append(req.Resources, r)
	}
	res, err := req.RequestWith(ctx, w.seed)
	if err != nil {
		return nil
	}
	values := map[string]string{}
	for _, r := range res.Resources {
		for _, c := range r.Configs {
			if c.Value != nil {
				values[c.Name] = *c.Value
			}
		}
	}
	return values
}

// software returns the name and version of the broker's software, or "".
func (w *way) software(ctx context.Context, res *kmsg.ApiVersionsResponse) string {
	if _, klamm := w.configs(ctx, w.md.Brokers, admins.Key)[admins.Key]; klamm {
		return "Klamm"
	}
	guess := kversion.FromApiVersionsResponse(res).VersionGuess()
	if strings.Contains(guess, " ") {
		return "" // between two versions, or a custom one
	}
	return "Kafka " + strings.TrimPrefix(guess, "v")
}

// overlap returns the check of the API versions.
func overlap(res *kmsg.ApiVersionsResponse) check {
	common := 0
	has := map[int16]bool{}
	for _, r := range health.APIs(0, res) {
		if r.Used >= 0 {
			common++
			has[r.Key] = true
		}
	}
	var without []string
	for _, k := range needed {
		if !has[int16(k)] {
			without = append(without, kmsg.NameForKey(int16(k)))
		}
	}
	c := check{"apis", ok, fmt.Sprintf("this client supports %d of the broker's %d APIs", common, len(res.ApiKeys)), ""}
	if len(without) > 0 {
		c.Status, c.Detail = bad, fmt.Sprintf("no common version of %s", strings.Join(without, ", "))
		c.Try = "a newer klamm, or a newer broker; klamm debug api-versions --diff"
	}
	return c
}

// advertised checks every advertised address.
func (w *way) advertised(ctx context.Context) []check {
	brokers := w.md.Brokers
	checks := make([]check, len(brokers))
	var wg sync.WaitGroup
	slots := make(chan struct{}, 32)
	for i, b := range brokers {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			checks[i] = w.dial(ctx, b)
		})
	}
	wg.Wait()
	var unreached []int
	for i, k := range checks {
		if k.Status == bad {
			unreached = append(unreached, i)
		}
	}
	if len(unreached) == 0 {
		if len(checks) > 3 {
			return []check{{"advertised", ok, fmt.Sprintf("all %d advertised addresses are reachable from this machine", len(checks)), ""}}
		}
		return checks
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	bads := client.Map(unreached, func(i int) check { return w.remedy(ctx, brokers[i], checks[i]) })
	return bads
}

// dial checks the advertised address of a broker, and that a broker of this cluster answers there.
func (w *way) dial(ctx context.Context, b kmsg.MetadataResponseBroker) check {
	addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	k := check{"advertised", ok, fmt.Sprintf("broker %d advertises %s, which is reachable from this machine", b.NodeID, addr), ""}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		k.Status, k.Detail = bad, fmt.Sprintf("broker %d advertises %s, which is not reachable from this machine: %v", b.NodeID, addr, err)
		return k
	}
	_ = conn.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	res, err := req.RequestWith(ctx, w.cl.Broker(int(b.NodeID)))
	switch {
	case err != nil:
		k.Status, k.Detail = bad, fmt.Sprintf("broker %d advertises %s, but this broker does not answer there: %s", b.NodeID, addr, failure.From(err).Error())
	case res.ClusterID != nil && w.md.ClusterID != nil && *res.ClusterID != *w.md.ClusterID:
		k.Status, k.Detail = bad, fmt.Sprintf("broker %d advertises %s, but from this machine that is a broker of another cluster, %s", b.NodeID, addr, *res.ClusterID)
	}
	return k
}

// remedy adds the configuration line that makes a broker reachable.
func (w *way) remedy(ctx context.Context, b kmsg.MetadataResponseBroker, k check) check {
	told := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	good := w.seeds[0]
	if len(w.md.Brokers) > 1 {
		good = "ADDRESS-OF-BROKER-" + strconv.Itoa(int(b.NodeID)) + ":PORT"
	} else {
		k.Detail += fmt.Sprintf("\nThe broker does answer at %s, but clients connect to the advertised address and fail. Typical\nreasons are a mapped container port, NAT, or a host name that is only known on the broker's machine.", good)
	}
	conf := w.configs(ctx, []kmsg.MetadataResponseBroker{b}, "listeners", "advertised.listeners")
	k.Try = fmt.Sprintf("set this in the server.properties of broker %d and restart it: %s", b.NodeID, advertisedLine(conf["listeners"], conf["advertised.listeners"], told, good))
	return k
}

// advertisedLine returns the configuration line that advertises good instead of told. listeners and advertised are the
// broker's current configuration. Either may be empty.
func advertisedLine(listeners, advertised, told, good string) string {
	split := func(s string) (list []string) {
		for part := range strings.SplitSeq(s, ",") {
			if part = strings.TrimSpace(part); strings.Contains(part, "://") {
				list = append(list, part)
			}
		}
		return list
	}
	entries, found := split(advertised), false
	for i, e := range entries {
		if name, addr, _ := strings.Cut(e, "://"); addr == told {
			entries[i], found = name+"://"+good, true
		}
	}
	if !found {
		entries = nil
		for _, e := range split(listeners) {
			name, addr, _ := strings.Cut(e, "://")
			if strings.EqualFold(name, "CONTROLLER") {
				continue
			}
			_, port, _ := net.SplitHostPort(addr)
			_, toldPort, _ := net.SplitHostPort(told)
			if !found && (port == toldPort || port == "0") {
				e, found = name+"://"+good, true
			}
			entries = append(entries, e)
		}
		// A listener on all addresses has none to advertise.
		entries = slices.DeleteFunc(entries, func(e string) bool {
			return strings.Contains(e, "://:") || strings.Contains(e, "://0.0.0.0:") || strings.Contains(e, "://[::]:")
		})
	}
	if !found {
		return "advertised.listeners=PLAINTEXT://" + good
	}
	return "advertised.listeners=" + strings.Join(entries, ",")
}
