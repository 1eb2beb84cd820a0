package membership

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// newer is the controller of a cluster with a later release, whose metadata is image.
type newer struct{ image *metadata.Image }

func (c newer) Leader() (id, epoch int32, ok bool) { return 9, 1, true }

func (c newer) Ask(_ context.Context, _ controller.Asker, q wire.Message) (wire.Message, int64, error) {
	switch q := q.(type) {
	case *wire.BrokerRegistrationRequest:
		return &wire.BrokerRegistrationResponse{ErrorCode: int16(code.UnsupportedVersion)}, 0, nil
	case *wire.ControllerRegistrationRequest:
		err := controller.CheckFeatures(c.image, "Controller", q.ControllerId, metadata.SupportedFeatures())
		return &wire.ControllerRegistrationResponse{ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)}, 0, nil
	}
	panic("another request")
}

func TestANodeThatIsTooOldSaysWhatToInstall(t *testing.T) {
	image, _, err := metadata.New("c").Apply([]metadata.Record{&wire.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.MaxVersion + 1}}, 5, 1)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := nodeconfig.Read(nodeconfig.Source{Overrides: []string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:9092"}})
	if err != nil {
		t.Fatal(err)
	}
	addresses := unopened(&cfg)
	n := addresses.Cluster
	n.link, n.feed = newer{image}, feed.New("c")
	self := Member{Config: &cfg, Identity: addresses.Identity, Cluster: n, Addresses: addresses}
	broker := NewBroker(self, BrokerOptions{Epoch: new(atomic.Int64)})
	close(n.multiNode)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- n.feed.Run(ctx) }()
	n.feed.Publish(nil, image)
	<-n.feed.Ready()
	for what, register := range map[string]func(context.Context) error{"Broker": broker.Register, "Controller": self.RegisterController} {
		want := fmt.Sprintf("%s 1 supports metadata.version %d to %d, and the cluster is at %d, so its release is too old: install the release that the other nodes run.",
			what, metadata.MinVersion, metadata.MaxVersion, metadata.MaxVersion+1)
		if err := register(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v\nwant %s", err, want)
		}
	}
	cancel()
	<-ended
}
