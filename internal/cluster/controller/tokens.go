package controller

import (
	"crypto/subtle"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
)

// Names of the keys of delegation tokens.
const (
	keyTokenSecret = "delegation.token.secret.key"
	keyTokenExpiry = "delegation.token.expiry.time.ms"
	keyTokenLife   = "delegation.token.max.lifetime.ms"
)

// tokenKeys returns the keys of delegation tokens.
func tokenKeys() []config.Key {
	return []config.Key{
		{Name: keyTokenSecret, Scope: config.Broker, Kind: config.Password, Null: true, Sensitive: true,
			Doc: "The secret key that signs delegation tokens, the same on all nodes. Without it there are no tokens."},
		{Name: keyTokenExpiry, Scope: config.Broker, Kind: config.Long, Default: "86400000", Check: config.AtLeast(1),
			Doc: "How long a delegation token is valid unless it is renewed, in milliseconds."},
		{Name: keyTokenLife, Scope: config.Broker, Kind: config.Long, Default: "604800000", Check: config.AtLeast(1),
			Doc: "The maximum lifetime of a delegation token, renewals included, in milliseconds."},
	}
}

// TokenHMAC returns the secret part of a delegation token, which is the password of whoever logs in with it (KIP-48). It is not in the
// metadata, but follows from the id and the secret key of the brokers.
func TokenHMAC(secret, id string) []byte { return scram.SHA512.HMAC([]byte(secret), []byte(id)) }

// tokenMillis returns the value of a key in milliseconds.
func (e *Env) tokenMillis(key string) int64 {
	return e.Keys.Int64(config.Broker, key, config.Layers{Static: e.Static})
}

// findToken returns the token with that secret part, and an error if it does not exist, has expired, or the caller may not change it.
func findToken(img *metadata.Image, env *Env, hmac []byte, by string) (*wire.DelegationTokenRecord, error) {
	secret := env.Static[keyTokenSecret]
	if secret == "" {
		return nil, code.DelegationTokenAuthDisabled
	}
	var found *wire.DelegationTokenRecord
	for t := range img.Tokens() {
		if subtle.ConstantTimeCompare(TokenHMAC(secret, t.TokenId), hmac) == 1 {
			found = t
		}
	}
	switch now := env.Now.UnixMilli(); {
	case found == nil:
		return nil, code.DelegationTokenNotFound
	case found.ExpirationTimestamp < now || found.MaxTimestamp < now:
		return nil, code.DelegationTokenExpired
	case by != found.Owner && !slices.Contains(found.Renewers, by):
		return nil, code.DelegationTokenOwnerMismatch
	}
	return found, nil
}

// createDelegationToken makes a token with which others can log in as its owner for some time. The response is a
// *wire.CreateDelegationTokenResponse.
func createDelegationToken(req *wire.CreateDelegationTokenRequest, by string) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		a := wire.NewCreateDelegationTokenResponse()
		a.TokenRequesterPrincipalType, a.TokenRequesterPrincipalName, _ = strings.Cut(by, ":")
		a.PrincipalType, a.PrincipalName = a.TokenRequesterPrincipalType, a.TokenRequesterPrincipalName
		if req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" && req.OwnerPrincipalType != nil {
			a.PrincipalType, a.PrincipalName = *req.OwnerPrincipalType, *req.OwnerPrincipalName
		}
		t := &wire.DelegationTokenRecord{Owner: a.PrincipalType + ":" + a.PrincipalName, Requester: by, Renewers: []string{}, IssueTimestamp: env.Now.UnixMilli(), TokenId: env.newID().String()}
		for _, r := range req.Renewers {
			if r.PrincipalType != "User" {
				a.ErrorCode = int16(code.InvalidPrincipalType)
			}
			t.Renewers = append(t.Renewers, r.PrincipalType+":"+r.PrincipalName)
		}
		secret := env.Static[keyTokenSecret]
		if secret == "" {
			a.ErrorCode = int16(code.DelegationTokenAuthDisabled)
		}
		if a.ErrorCode != 0 {
			a.IssueTimestampMs, a.ExpiryTimestampMs, a.MaxTimestampMs = -1, -1, -1
			return nil, a, nil
		}
		life := env.tokenMillis(keyTokenLife)
		if req.MaxLifetimeMs > 0 {
			life = min(life, req.MaxLifetimeMs)
		}
		t.MaxTimestamp = t.IssueTimestamp + life
		t.ExpirationTimestamp = min(t.MaxTimestamp, t.IssueTimestamp+env.tokenMillis(keyTokenExpiry))
		a.IssueTimestampMs, a.ExpiryTimestampMs, a.MaxTimestampMs = t.IssueTimestamp, t.ExpirationTimestamp, t.MaxTimestamp
		a.TokenId, a.Hmac = t.TokenId, TokenHMAC(secret, t.TokenId)
		return []metadata.Record{t}, a, nil
	}
}

// renewDelegationToken lets a token be valid for longer. The response is a *wire.RenewDelegationTokenResponse.
func renewDelegationToken(req *wire.RenewDelegationTokenRequest, by string) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		a := wire.NewRenewDelegationTokenResponse()
		t, err := findToken(img, env, req.Hmac, by)
		if err != nil {
			a.ErrorCode = int16(code.Of(err))
			return nil, a, nil
		}
		period := env.tokenMillis(keyTokenExpiry)
		if req.RenewPeriodMs > 0 {
			period = min(period, req.RenewPeriodMs)
		}
		changed := *t
		changed.ExpirationTimestamp = min(t.MaxTimestamp, env.Now.UnixMilli()+period)
		a.ExpiryTimestampMs = changed.ExpirationTimestamp
		return []metadata.Record{&changed}, a, nil
	}
}

// expireDelegationToken lets a token end earlier, or at once if the period is negative. The response is a
// *wire.ExpireDelegationTokenResponse.
func expireDelegationToken(req *wire.ExpireDelegationTokenRequest, by string) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		a := wire.NewExpireDelegationTokenResponse()
		t, err := findToken(img, env, req.Hmac, by)
		switch {
		case err != nil:
			a.ErrorCode = int16(code.Of(err))
			return nil, a, nil
		case req.ExpiryTimePeriodMs < 0:
			a.ExpiryTimestampMs = env.Now.UnixMilli()
			return []metadata.Record{&wire.RemoveDelegationTokenRecord{TokenId: t.TokenId}}, a, nil
		}
		changed := *t
		changed.ExpirationTimestamp = min(t.MaxTimestamp, env.Now.UnixMilli()+min(req.ExpiryTimePeriodMs, t.MaxTimestamp))
		a.ExpiryTimestampMs = changed.ExpirationTimestamp
		return []metadata.Record{&changed}, a, nil
	}
}

// expiredTokens returns the records that remove tokens with which nobody can log in any more. next is when another one expires.
func expiredTokens(img *metadata.Image, now time.Time) (recs []metadata.Record, next time.Time) {
	for t := range img.Tokens() {
		if t.ExpirationTimestamp < now.UnixMilli() {
			recs = append(recs, &wire.RemoveDelegationTokenRecord{TokenId: t.TokenId})
		} else {
			next = sooner(next, time.UnixMilli(t.ExpirationTimestamp+1))
		}
	}
	return recs, next
}

// endTokensOf returns the records that remove the tokens which deleted users own or have asked for. The users also stop being
// renewers, because a renewer may read a token's secret, and a later user of that name must not.
func endTokensOf(img *metadata.Image, deleted map[string]bool) (recs []metadata.Record) {
	isDeleted := func(principal string) bool { return deleted[principal] }

	for t := range img.Tokens() {
		switch {
		case isDeleted(t.Owner) || isDeleted(t.Requester):
			recs = append(recs, &wire.RemoveDelegationTokenRecord{TokenId: t.TokenId})
		case slices.ContainsFunc(t.Renewers, isDeleted):
			changed := *t
			changed.Renewers = slices.DeleteFunc(slices.Clone(t.Renewers), isDeleted)
			recs = append(recs, &changed)
		}
	}
	return recs
}
