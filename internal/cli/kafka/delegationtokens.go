package kafka

import (
	"encoding/base64"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// delegationTokensTool manages delegation tokens.
func delegationTokensTool() tool {
	return tool{
		name: "kafka-delegation-tokens", short: "Manage delegation tokens, like kafka-delegation-tokens.sh",
		about: "This tool helps to create, renew, expire, or describe delegation tokens.",
		example: `  klamm kafka-delegation-tokens --bootstrap-server localhost:9092 --command-config alice.properties --create --max-life-time-period -1
  klamm kafka-delegation-tokens --bootstrap-server localhost:9092 --command-config alice.properties --describe`,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.Bool("create", false, "Create a token.")
			f.Bool("renew", false, "Let a token be valid for longer.")
			f.Bool("expire", false, "Let a token end earlier.")
			f.Bool("describe", false, "List the tokens that you own, may renew or may describe.")
			f.StringArray("owner-principal", nil, "The `principal` that owns the token, such as User:alice, or whose tokens are listed.")
			f.StringArray("renewer-principal", nil, "A `principal` that may renew the new token.")
			f.Int64("max-life-time-period", 0, "The `time` until which the token can be renewed, in milliseconds; -1 for the broker's default.")
			f.Int64("renew-time-period", 0, "The `time` by which the token is renewed, in milliseconds; -1 for the broker's default.")
			f.Int64("expiry-time-period", 0, "The `time` after which the token ends, in milliseconds; -1 ends it at once.")
			f.String("hmac", "", "The `password` of the token.")
		},
		run: runDelegationTokens,
	}
}

// runDelegationTokens is kafka-delegation-tokens.
func runDelegationTokens(r *run) error {
	if len(r.given("create", "renew", "expire", "describe")) != 1 {
		return usagef("Command must include exactly one action: --create, --renew, --expire or --describe")
	}
	needed := []string{"bootstrap-server", "command-config"}
	switch {
	case r.has("create"):
		needed = append(needed, "max-life-time-period")
	case r.has("renew"):
		needed = append(needed, "hmac", "renew-time-period")
	case r.has("expire"):
		needed = append(needed, "hmac", "expiry-time-period")
	}
	if err := r.need(needed...); err != nil {
		return err
	}
	for _, other := range []struct {
		action string
		not    []string
	}{
		{"create", []string{"hmac", "renew-time-period", "expiry-time-period"}},
		{"renew", []string{"renewer-principal", "max-life-time-period", "expiry-time-period", "owner-principal"}},
		{"expire", []string{"max-life-time-period", "renew-time-period", "owner-principal"}},
		{"describe", []string{"renew-time-period", "max-life-time-period", "hmac", "expiry-time-period"}},
	} {
		if err := r.not(other.action, other.not...); err != nil {
			return err
		}
	}
	if err := r.admin(); err != nil {
		return err
	}
	switch {
	case r.has("create"):
		return r.createToken()
	case r.has("renew"):
		return r.changeToken("renew", "renew-time-period")
	case r.has("expire"):
		return r.changeToken("expire", "expiry-time-period")
	}
	return r.describeTokens()
}

// principals returns the principals that an option names.
func (r *run) principals(option string) (all [][2]string, err error) {
	for _, text := range r.all(option) {
		kind, name, ok := strings.Cut(strings.TrimSpace(text), ":")
		if !ok {
			return nil, saysf("expected a string in format principalType:principalName but got %s", strings.TrimSpace(text))
		}
		all = append(all, [2]string{kind, name})
	}
	return all, nil
}

// listed returns principals as Java prints a list of them.
func listed(principals [][2]string) string {
	names := client.Map(principals, func(p [2]string) string { return p[0] + ":" + p[1] })
	return "[" + strings.Join(names, ", ") + "]"
}

func (r *run) createToken() error {
	renewers, err := r.principals("renewer-principal")
	if err != nil {
		return err
	}
	r.printf("Calling create token operation with renewers :%s , max-life-time-period :%s\n", listed(renewers), r.text("max-life-time-period"))
	owners, err := r.principals("owner-principal")
	if err != nil {
		return err
	}
	q := kmsg.NewPtrCreateDelegationTokenRequest()
	q.MaxLifetimeMillis = r.number("max-life-time-period")
	if len(owners) > 0 {
		q.OwnerPrincipalType, q.OwnerPrincipalName = &owners[0][0], &owners[0][1]
	}
	for _, p := range renewers {
		q.Renewers = append(q.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: p[0], PrincipalName: p[1]})
	}
	t, err := client.Checked(q.RequestWith(r.ctx, r.cl))
	if err != nil {
		return plainf("%s", caused(err))
	}
	r.printf("Created delegation token with tokenId : %s\n", t.TokenID)
	r.printTokenHead()
	r.printToken(t.TokenID, t.HMAC, t.PrincipalType+":"+t.PrincipalName, t.TokenRequesterPrincipalType+":"+t.TokenRequesterPrincipalName, renewers, t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp)
	return nil
}

// changeToken renews or expires the token that --hmac means. period is the option with the time.
func (r *run) changeToken(verb, period string) error {
	r.printf("Calling %s token operation with hmac :%s , %[1]s-time-period :%[3]s\n", verb, r.text("hmac"), r.text(period))
	hmac, err := base64.StdEncoding.DecodeString(r.text("hmac"))
	if err != nil {
		return saysf("--hmac %s is not in base64", r.text("hmac"))
	}
	var expiry int64
	if verb == "renew" {
		q := kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: r.number(period)}
		t, qerr := client.Checked(q.RequestWith(r.ctx, r.cl))
		expiry, err = client.Deref(t).ExpiryTimestamp, qerr
	} else {
		q := kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: r.number(period)}
		t, qerr := client.Checked(q.RequestWith(r.ctx, r.cl))
		expiry, err = client.Deref(t).ExpiryTimestamp, qerr
	}
	if err != nil {
		return plainf("%s", caused(err))
	}
	r.printf("Completed %s operation. New expiry date : %s", verb, tokenTime(expiry))
	return nil
}

func (r *run) describeTokens() error {
	owners, err := r.principals("owner-principal")
	if err != nil {
		return err
	}
	// Without owners, Java's tool asks for the tokens of nobody and lists none. Its documentation promises what this one does.
	q := kmsg.NewPtrDescribeDelegationTokenRequest()
	if len(owners) == 0 {
		r.println("Calling describe token operation for current user.")
	} else {
		r.printf("Calling describe token operation for owners: %s\n", listed(owners))
	}
	for _, p := range owners {
		q.Owners = append(q.Owners, kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: p[0], PrincipalName: p[1]})
	}
	a, err := client.Checked(q.RequestWith(r.ctx, r.cl))
	if err != nil {
		return plainf("%s", caused(err))
	}
	r.printf("Total number of tokens : %d", len(a.TokenDetails))
	r.printTokenHead()
	for _, t := range a.TokenDetails {
		var renewers [][2]string
		for _, p := range t.Renewers {
			renewers = append(renewers, [2]string{p.PrincipalType, p.PrincipalName})
		}
		r.printToken(t.TokenID, t.HMAC, t.PrincipalType+":"+t.PrincipalName, t.TokenRequesterPrincipalType+":"+t.TokenRequesterPrincipalName, renewers, t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp)
	}
	return nil
}

// tokenRow is the form of a line of the table, before which Java ends the last line.
const tokenRow = "\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n"

func (r *run) printTokenHead() {
	r.printf(tokenRow, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
}

func (r *run) printToken(id string, hmac []byte, owner, requester string, renewers [][2]string, issued, expires, latest int64) {
	r.printf(tokenRow, id, base64.StdEncoding.EncodeToString(hmac), owner, requester, listed(renewers), tokenTime(issued), tokenTime(expires), tokenTime(latest))
}

// tokenTime returns a time to the minute, in the local time zone as in Java.
func tokenTime(millis int64) string { return time.UnixMilli(millis).Format("2006-01-02T15:04") }
