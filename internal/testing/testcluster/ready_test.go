package testcluster_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAReplacedVoterIsReadyOnlyOnceItVotesAgain(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	web := &http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
	readyz := func(status int, text string) {
		t.Helper()
		c.Until(t, "/readyz says "+text, func(context.Context) bool {
			resp, err := web.Get("http://node3:9644/readyz")
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return resp.StatusCode == status && strings.Contains(string(body), text)
		})
	}
	old, n := directories(t, c)[3], c.Nodes[3]
	c.Kill(3)
	n.Disk = disk.NewMem(10)
	n.Config = append(n.Config, "admin.listener=node3:9644", "controller.quorum.auto.join.enable=false")
	c.Start(3)
	readyz(http.StatusServiceUnavailable, "does not vote again yet")

	c.Stop(3)
	n.Config = n.Config[:len(n.Config)-1]
	c.Start(3)
	readyz(http.StatusOK, "ok")
	if directories(t, c)[3] == old {
		t.Error("the node is ready, but its lost disk still has the vote")
	}
}
