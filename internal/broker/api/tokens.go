package api

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// tokenAPIs serves the APIs about delegation tokens (KIP-48): short passwords with which others can log in as their owner.
type tokenAPIs struct {
	permissions
	failures
	feed       Feed
	controller *controllerClient
	secret     string // delegation.token.secret.key
}

// mayAsk returns an error unless the caller has authenticated, and not with a token.
func (api *tokenAPIs) mayAsk(c *rpc.Call) error {
	byToken := c.Conn.Login != nil && c.Conn.Login.Identity().Token
	if byToken || !c.Conn.Principal.Authenticated() {
		return code.DelegationTokenRequestNotAllowed
	}
	return nil
}

// mayExtend is mayAsk for a new or a renewed token. A token has no groups, so it would escape what is denied to them.
func (api *tokenAPIs) mayExtend(c *rpc.Call) error {
	caller := c.Conn.Subject()
	if err := api.mayAsk(c); err != nil || len(caller.Groups) == 0 || caller.IsAmong(api.nodes.Super) {
		return err
	}

	alone := auth.Subject{Principal: caller.Principal}
	for e := range api.feed.Image().ACLs() {
		if e.PermissionType == acl.Deny && acl.Names(e, caller) && !acl.Names(e, alone) {
			api.refused(c.Conn, c.Header.Key, auth.CreateTokens, auth.UserResource, caller.String())
			return code.DelegationTokenAuthorizationFailed
		}
	}
	return nil
}

// mayCreateFor reports whether the caller may create tokens for another user.
func (api *tokenAPIs) mayCreateFor(c *rpc.Call, owner auth.Principal) bool {
	if !api.managesLogins(c) {
		api.refused(c.Conn, c.Header.Key, auth.CreateTokens, auth.UserResource, owner.String())
		return false
	}

	return api.allowed(c, auth.CreateTokens, auth.UserResource, owner.String())
}

// mayDescribe reports whether the caller may read a token of others, with its secret.
func (api *tokenAPIs) mayDescribe(c *rpc.Call, t *wire.DelegationTokenRecord) bool {
	if !api.managesLogins(c) {
		return false
	}

	return api.sees(c, auth.Describe, auth.DelegationToken, t.TokenId) ||
		api.sees(c, auth.DescribeTokens, auth.UserResource, t.Owner)
}

// createDelegationToken creates a token for the caller, or for another user if the caller may do that (KIP-373).
func (api *tokenAPIs) createDelegationToken(ctx context.Context, c *rpc.Call, q *wire.CreateDelegationTokenRequest, _ *rpc.Reply) wire.Message {
	err, who := api.mayExtend(c), c.Conn.Principal
	if owner := q.OwnerPrincipalName; owner != nil && *owner != "" {
		who = auth.Principal{Type: "User", Name: *owner}
		if q.OwnerPrincipalType != nil {
			who.Type = *q.OwnerPrincipalType
		}
		if err == nil && who != c.Conn.Principal && !api.mayCreateFor(c, who) {
			err = code.DelegationTokenAuthorizationFailed
		}
	}
	return api.ask(ctx, c, q, err, func(e int16) wire.Message {
		a := wire.NewCreateDelegationTokenResponse()
		a.ErrorCode, a.PrincipalType, a.PrincipalName = e, who.Type, who.Name
		a.TokenRequesterPrincipalType, a.TokenRequesterPrincipalName = c.Conn.Principal.Type, c.Conn.Principal.Name
		a.IssueTimestampMs, a.ExpiryTimestampMs, a.MaxTimestampMs = -1, -1, -1
		return a
	})
}

// renewDelegationToken lets a token be valid for longer.
func (api *tokenAPIs) renewDelegationToken(ctx context.Context, c *rpc.Call, q *wire.RenewDelegationTokenRequest, _ *rpc.Reply) wire.Message {
	return api.ask(ctx, c, q, api.mayExtend(c), func(e int16) wire.Message {
		return &wire.RenewDelegationTokenResponse{ErrorCode: e, ExpiryTimestampMs: -1}
	})
}

// expireDelegationToken lets a token end earlier.
func (api *tokenAPIs) expireDelegationToken(ctx context.Context, c *rpc.Call, q *wire.ExpireDelegationTokenRequest, _ *rpc.Reply) wire.Message {
	return api.ask(ctx, c, q, api.mayAsk(c), func(e int16) wire.Message {
		return &wire.ExpireDelegationTokenResponse{ErrorCode: e, ExpiryTimestampMs: -1}
	})
}

// ask lets the controller decide unless there is an error already.
func (api *tokenAPIs) ask(ctx context.Context, c *rpc.Call, q wire.Message, err error, failed func(code int16) wire.Message) wire.Message {
	if err == nil {
		var response wire.Message
		response, err = api.controller.ask(ctx, c, q)

		// The controller may have deleted the caller just before it made the token, which then outlasts the deletion. This broker
		// has applied both by now, and keeps the secret to itself.
		if err == nil && c.Conn.Login.IsRevoked() {
			err = code.DelegationTokenRequestNotAllowed
		}
		if err == nil {
			return response
		}
	}
	e, _ := api.failure(err)
	return failed(e)
}

// describeDelegationToken lists the tokens that the caller owns or may renew, and others that the caller may describe. The response has
// their secret part, as in Kafka.
func (api *tokenAPIs) describeDelegationToken(c *rpc.Call, q *wire.DescribeDelegationTokenRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Owners)) {
		return nil
	}
	a := &wire.DescribeDelegationTokenResponse{Tokens: []wire.DescribeDelegationTokenResponseDescribedDelegationToken{}}
	err := api.mayAsk(c)
	if err == nil && api.secret == "" {
		err = code.DelegationTokenAuthDisabled
	}
	if err != nil {
		a.ErrorCode, _ = api.failure(err)
		return a
	}
	var owners []string
	for _, o := range q.Owners {
		owners = append(owners, o.PrincipalType+":"+o.PrincipalName)
	}
	me := c.Conn.Principal.String()
	for t := range api.feed.Image().Tokens() {
		concerns := func(who string) bool { return who == t.Owner || who == t.Requester || slices.Contains(t.Renewers, who) }
		if q.Owners != nil && !slices.ContainsFunc(owners, concerns) || !concerns(me) && !api.mayDescribe(c, t) {
			continue
		}
		d := wire.DescribeDelegationTokenResponseDescribedDelegationToken{IssueTimestamp: t.IssueTimestamp, ExpiryTimestamp: t.ExpirationTimestamp, MaxTimestamp: t.MaxTimestamp,
			TokenId: t.TokenId, Hmac: controller.TokenHMAC(api.secret, t.TokenId), Renewers: []wire.DescribeDelegationTokenResponseDescribedDelegationTokenRenewer{}}
		d.PrincipalType, d.PrincipalName, _ = strings.Cut(t.Owner, ":")
		d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName, _ = strings.Cut(t.Requester, ":")
		for _, who := range t.Renewers {
			kind, name, _ := strings.Cut(who, ":")
			d.Renewers = append(d.Renewers, wire.DescribeDelegationTokenResponseDescribedDelegationTokenRenewer{PrincipalType: kind, PrincipalName: name})
		}
		a.Tokens = append(a.Tokens, d)
	}
	return a
}
