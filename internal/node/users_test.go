package node_test

import (
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/disk"
)

// bootWithLogins starts a node without an authorizer. Its users are the super user admin, ann and bob, and their passwords
// are their names.
func bootWithLogins(t *testing.T, overrides ...string) *running {
	users := []string{firstUser(t, "admin", "admin"), firstUser(t, "ann", "ann"), firstUser(t, "bob", "bob")}

	return boot(t, plan{dir: "/data", disk: disk.NewMem(1), overrides: append([]string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "admin.listener=127.0.0.1:0",
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "super.users=User:admin", "delegation.token.secret.key=secret",
		"klamm.first.users=" + strings.Join(users, ";"),
	}, overrides...)})
}

func connectAs(t *testing.T, n *running, account scram.Auth) *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.SASL(account.AsSha256Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func adminAs(t *testing.T, n *running, user string) *kadm.Client {
	return kadm.NewClient(connectAs(t, n, scram.Auth{User: user, Pass: user}))
}

func dialAs(t *testing.T, n *running, user string) *raw {
	r := dialRaw(t, n.addr)
	if err := (sasl.Account{Mechanism: "SCRAM-SHA-256", User: user, Password: user}).Login()(t.Context(), "", r.c); err != nil {
		t.Fatal(err)
	}
	return r
}

func setPassword(t *testing.T, admin *kadm.Client, user, password string) error {
	done, err := admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	return errors.Join(err, done.Error())
}

func deleteUser(t *testing.T, admin *kadm.Client, user string) {
	done, err := admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil)
	if err := errors.Join(err, done.Error()); err != nil {
		t.Fatal(err)
	}
}

// awaitClose fails unless the node closes a connection without sending anything.
func awaitClose(t *testing.T, what string, nc net.Conn) {
	t.Helper()

	nc.SetReadDeadline(time.Now().Add(time.Minute))
	n, err := nc.Read(make([]byte, 1))
	if timeout, ok := errors.AsType[net.Error](err); n > 0 || ok && timeout.Timeout() {
		t.Errorf("%s stays open: %d bytes, %v", what, n, err)
	}
}

func TestADeletedUserIsDisconnectedAndANewPasswordDisconnectsNobody(t *testing.T) {
	t.Parallel()
	n := bootWithLogins(t)
	admin := adminAs(t, n, "admin")
	dialAs(t, n, "admin").createTopic("quiet", 1)
	busy, parked, bob := dialAs(t, n, "ann"), dialAs(t, n, "ann"), dialAs(t, n, "bob")
	parked.send(fetchRequest("quiet", 0, 1, 600_000), 12)

	deleteUser(t, admin, "ann")
	if err := errors.Join(setPassword(t, admin, "ann", "ann"), setPassword(t, admin, "bob", "new")); err != nil {
		t.Fatal(err)
	}

	busy.c.Write(frame(wire.NewMetadataRequest(), 12, 1)) // it may be closed already
	awaitClose(t, "a connection with a request", busy.c)
	awaitClose(t, "a connection with a parked fetch", parked.c)
	bob.listOffset("quiet", -1)
	dialAs(t, n, "ann").listOffset("quiet", -1)
}

func TestTheTokensOfADeletedUserEnd(t *testing.T) {
	t.Parallel()
	n := bootWithLogins(t)
	admin := adminAs(t, n, "admin")
	own, err := adminAs(t, n, "ann").CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	if err != nil {
		t.Fatal(err)
	}
	renewers := []kadm.Principal{{Type: "User", Name: "ann"}}
	bobs, err := adminAs(t, n, "bob").CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{Renewers: renewers})
	if err != nil {
		t.Fatal(err)
	}
	job := connectAs(t, n, scram.Auth{User: own.TokenID, Pass: base64.StdEncoding.EncodeToString(own.HMAC), IsToken: true})
	if _, err := job.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest()); err != nil {
		t.Fatal(err)
	}

	deleteUser(t, admin, "ann")

	if _, err := job.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest()); err == nil {
		t.Error("the connection of her token still works")
	}
	left, err := admin.DescribeDelegationTokens(t.Context())
	if err != nil || len(left) != 1 || left[0].TokenID != bobs.TokenID || len(left[0].Renewers) > 1 ||
		len(left[0].Renewers) == 1 && left[0].Renewers[0].Name == "ann" {
		t.Errorf("the tokens are %+v, %v; want only bob's, without her as a renewer", left, err)
	}
}

func TestWithoutAnAuthorizerOnlySuperUsersManageLogins(t *testing.T) {
	t.Parallel()
	n := bootWithLogins(t)
	admin, ann := adminAs(t, n, "admin"), adminAs(t, n, "ann")

	if err := setPassword(t, ann, "admin", "mine"); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("changing a super user's password: %v", err)
	}

	forAdmin := kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "admin"}}
	if _, err := ann.CreateDelegationToken(t.Context(), forAdmin); !errors.Is(err, kerr.DelegationTokenAuthorizationFailed) {
		t.Errorf("creating a super user's token: %v", err)
	}
	if _, err := admin.CreateDelegationToken(t.Context(), forAdmin); err != nil {
		t.Fatal(err)
	}
	if tokens, err := ann.DescribeDelegationTokens(t.Context()); err != nil || len(tokens) > 0 {
		t.Errorf("she reads %d tokens of others; %v", len(tokens), err)
	}
}

func TestTheAdminListenerNeedsALoginIfTheClusterDoes(t *testing.T) {
	t.Parallel()
	ask := asker(t, bootWithLogins(t), nil)

	for _, page := range []string{"/livez", "/readyz", "/metrics", "/metrics/detail"} {
		if status, text := ask(page, "", ""); status != http.StatusOK {
			t.Errorf("%s: %d %.100s", page, status, text)
		}
	}
	for _, page := range []string{"/clients", "/debug/logs", "/debug/pprof/cmdline"} {
		without, wrong, right := first(ask(page, "", "")), first(ask(page, "ann", "wrong")), first(ask(page, "ann", "ann"))
		if without != http.StatusUnauthorized || wrong != http.StatusUnauthorized || right != http.StatusOK {
			t.Errorf("%s: %d without a login, %d with a wrong one, %d with a right one", page, without, wrong, right)
		}
	}
}
