package node

import (
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/scram"
)

func TestTheUsersOfANewClusterAreUnknownUntilItsControllerHasWrittenThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := feed.New("c")
		go func() { _ = f.Run(t.Context()) }()
		var users credentials
		users.attach(f, nil)

		publish := func(offset int64, records ...metadata.Record) {
			image, delta, err := f.Image().Apply(records, offset, 1)
			if err != nil {
				t.Fatal(err)
			}

			f.Publish(delta, image)
			synctest.Wait()
		}

		publish(1)
		if users.Known() {
			t.Error("a right password would be refused")
		}

		publish(2, controller.CredentialRecord("admin", scram.SHA512, scram.Credential{Iterations: 4096}))
		if !users.Known() {
			t.Error("a wrong password would never be refused")
		}
	})
}
