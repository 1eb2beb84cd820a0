package api

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// softwareName matches valid names and versions of client libraries (KIP-511).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// versionAPI answers ApiVersions.
type versionAPI struct {
	feed      Feed
	nodeID    int32
	clusterID string
	table     rpc.Table
	telemetry *telemetry.Manager

	controllerListeners []string

	mu    sync.Mutex // guards lists
	lists map[listing][]wire.ApiVersionsResponseApiVersion
}

// listing is what the list of served APIs depends on.
type listing struct {
	listener  string
	telemetry bool // whether the APIs for clients' metrics are offered
	node      bool // whether another node asks
}

// apiVersions returns the APIs and versions that this broker serves. If it does not know the version of the request
// itself, it responds in version 0 with UNSUPPORTED_VERSION, so that the client can try an older one.
func (api *versionAPI) apiVersions(_ context.Context, c *rpc.Call, r *rpc.Reply) {
	a := &wire.ApiVersionsResponse{}
	a.Default()
	if c.Header.Version > highestAPIVersions || c.Header.Version < 0 {
		a.ErrorCode = int16(code.UnsupportedVersion)
		a.ApiKeys = api.advertised(c.Conn.Listener, false)
		r.Buf = a.Append(r.Buf, 0)
		return
	}
	var q wire.ApiVersionsRequest
	d := wire.NewDecoder(c.Body)
	q.Decode(&d, c.Header.Version)
	if err := d.Err(); err != nil {
		refuse(r, err)
		return
	}
	switch {
	case c.Header.Version >= 3 && !(softwareName.MatchString(q.ClientSoftwareName) && softwareName.MatchString(q.ClientSoftwareVersion)):
		a.ErrorCode = int16(code.InvalidRequest)
	case (q.ClusterId == nil) != (q.NodeId == -1): // a client knows both or neither
		a.ErrorCode = int16(code.InvalidRequest)
	case q.ClusterId != nil && (*q.ClusterId != api.clusterID || q.NodeId != api.nodeID):
		// The client has reached a different broker than it expected (KIP-1242).
		a.ErrorCode = int16(code.RebootstrapRequired)
	default:
		if c.Header.Version >= 3 {
			c.Conn.Client = rpc.ClientSoftware{Name: kept(q.ClientSoftwareName), Version: kept(q.ClientSoftwareVersion)}
			api.describeFeatures(a)
		}
	}
	a.ApiKeys = api.advertised(c.Conn.Listener, c.Conn.Client.Name == wire.NodeSoftware)
	r.Buf = a.Append(r.Buf, c.Header.Version)
}

// longestSoftware limits what a connection keeps of a library's name or version, in bytes.
const longestSoftware = 256

// kept returns a copy of a name, as the request's memory is reused.
func kept(name string) string { return strings.Clone(name[:min(len(name), longestSoftware)]) }

// advertised returns the APIs that a listener offers. Those that only nodes call are shown to clients on listeners for
// controllers alone, as in Kafka. Clients ask whenever they connect, so each list is made only once.
func (api *versionAPI) advertised(listener string, node bool) []wire.ApiVersionsResponseApiVersion {
	of := listing{listener, api.telemetry.Offered(), node}
	controllers := slices.Contains(api.controllerListeners, listener)
	api.mu.Lock()
	defer api.mu.Unlock()
	list, ok := api.lists[of]
	if ok {
		return list
	}
	for key := range int16(maxKey + 1) {
		if !of.telemetry && (key == keyGetTelemetrySubscriptions || key == keyPushTelemetry) {
			continue // they are still served, for clients that connected earlier
		}
		if known, _ := wire.APIOf(key); !node && !controllers && known.Listeners&wire.ListenerBroker == 0 {
			continue
		}
		if a := api.table.Lookup(listener, key); a != nil {
			list = append(list, wire.ApiVersionsResponseApiVersion{ApiKey: a.Key, MinVersion: a.Min, MaxVersion: a.Max})
		}
	}
	api.lists[of] = list
	return list
}

// describeFeatures fills in the features that the broker supports and those that the cluster has finalized (KIP-584).
func (api *versionAPI) describeFeatures(a *wire.ApiVersionsResponse) {
	image := api.feed.Image()
	for _, f := range metadata.SupportedFeatures() {
		a.SupportedFeatures = append(a.SupportedFeatures, wire.ApiVersionsResponseSupportedFeatureKey{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
	}
	a.FinalizedFeaturesEpoch, _ = image.Offset()
	for name, level := range image.Features() {
		a.FinalizedFeatures = append(a.FinalizedFeatures, wire.ApiVersionsResponseFinalizedFeatureKey{Name: name, MaxVersionLevel: level, MinVersionLevel: level})
	}
}
