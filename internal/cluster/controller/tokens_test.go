package controller

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The expected errors and times are Kafka's.
func TestDelegationTokensBelongToTheirOwner(t *testing.T) {
	c := newCluster(t, 1)
	ask := func(by string, q wire.Message) wire.Message {
		t.Helper()
		_, version := q.Versions()
		decide, err := Decide(q, Asker{Version: version, Principal: by})
		if err != nil {
			t.Fatal(err)
		}
		recs, response, err := decide(c.img, c.env)
		if err != nil {
			t.Fatal(err)
		}
		c.apply(recs)
		return response
	}
	create := func(q *wire.CreateDelegationTokenRequest) *wire.CreateDelegationTokenResponse {
		return ask("User:alice", q).(*wire.CreateDelegationTokenResponse)
	}
	if a := create(&wire.CreateDelegationTokenRequest{}); a.ErrorCode != int16(code.DelegationTokenAuthDisabled) {
		t.Errorf("without a secret key: %+v", a)
	}
	c.env.Static = map[string]string{keyTokenSecret: "secret"}
	if a := create(&wire.CreateDelegationTokenRequest{Renewers: []wire.CreateDelegationTokenRequestCreatableRenewers{{PrincipalType: "Group", PrincipalName: "x"}}}); a.ErrorCode != int16(code.InvalidPrincipalType) {
		t.Errorf("a renewer that is no user: %+v", a)
	}
	owner, kind := "carol", "User"
	if a := create(&wire.CreateDelegationTokenRequest{OwnerPrincipalName: &owner, OwnerPrincipalType: &kind}); a.PrincipalName != "carol" || a.TokenRequesterPrincipalName != "alice" || c.img.Token(a.TokenId).Owner != "User:carol" {
		t.Errorf("a token for another user: %+v", a)
	}
	const day = 24 * 60 * 60 * 1000
	a := create(&wire.CreateDelegationTokenRequest{MaxLifetimeMs: 2 * day, Renewers: []wire.CreateDelegationTokenRequestCreatableRenewers{{PrincipalType: "User", PrincipalName: "bob"}}})
	if a.ErrorCode != 0 || a.ExpiryTimestampMs-a.IssueTimestampMs != day || a.MaxTimestampMs-a.IssueTimestampMs != 2*day || len(a.Hmac) != 64 {
		t.Fatalf("%+v", a)
	}
	renew := func(by string, hmac []byte) *wire.RenewDelegationTokenResponse {
		return ask(by, &wire.RenewDelegationTokenRequest{Hmac: hmac, RenewPeriodMs: -1}).(*wire.RenewDelegationTokenResponse)
	}
	if r := renew("User:bob", []byte("x")); r.ErrorCode != int16(code.DelegationTokenNotFound) {
		t.Errorf("an unknown token: %+v", r)
	}
	if r := renew("User:carol", a.Hmac); r.ErrorCode != int16(code.DelegationTokenOwnerMismatch) {
		t.Errorf("somebody else's token: %+v", r)
	}
	c.env.Now = c.env.Now.Add(20 * time.Hour)
	if r := renew("User:bob", a.Hmac); r.ErrorCode != 0 || r.ExpiryTimestampMs != a.IssueTimestampMs+44*60*60*1000 {
		t.Errorf("the first renewal: %+v", r)
	}
	c.env.Now = c.env.Now.Add(20 * time.Hour)
	if r := renew("User:alice", a.Hmac); r.ErrorCode != 0 || r.ExpiryTimestampMs != a.MaxTimestampMs {
		t.Errorf("the second renewal: %+v", r)
	}
	expire := func(period int64) *wire.ExpireDelegationTokenResponse {
		return ask("User:alice", &wire.ExpireDelegationTokenRequest{Hmac: a.Hmac, ExpiryTimePeriodMs: period}).(*wire.ExpireDelegationTokenResponse)
	}
	if r := expire(1000); r.ErrorCode != 0 || r.ExpiryTimestampMs != c.env.Now.UnixMilli()+1000 {
		t.Errorf("an earlier end: %+v", r)
	}
	c.env.Now = c.env.Now.Add(2 * time.Second)
	if r := expire(-1); r.ErrorCode != int16(code.DelegationTokenExpired) {
		t.Errorf("after its end: %+v", r)
	}
	recs, next := Upkeep(c.img, c.env)
	if c.apply(recs); next.IsZero() || c.img.Token(a.TokenId) != nil {
		t.Errorf("an expired token stays in the metadata; %v", recs)
	}
	if a = create(&wire.CreateDelegationTokenRequest{}); expire(-1).ErrorCode != 0 || c.img.Token(a.TokenId) != nil {
		t.Error("a token that its owner has ended is still there")
	}
}
