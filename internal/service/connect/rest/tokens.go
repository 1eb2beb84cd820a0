package rest

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
)

const (
	// tokenMark begins the catalog's tokens, and names their format.
	tokenMark     = "klamm1_"
	tokenLifetime = time.Hour
	maxFormBytes  = 16 << 10
	keyBytes      = 32
	// keyRounds is OWASP's number for PBKDF2 with SHA-256.
	keyRounds = 600_000

	grantPassword = "client_credentials"
	grantExchange = "urn:ietf:params:oauth:grant-type:token-exchange"
)

var errToken = fmt.Errorf("%w: the token has expired, or is of another cluster", access.ErrRejected)

// tokens issues and checks the catalog's OAuth tokens, for readers that cannot send a password with each request.
//
// A token is its expiry and the user's name and password, encrypted. So no worker stores anything, and the brokers check each use
// as they check a password: it ends with the password, and has the user's present rights. Only the catalog accepts it.
type tokens struct {
	logins *access.Logins // nil if anybody may use the catalog
	// shared returns the secret and the salt that all workers have. Either is empty if there is none.
	shared func(context.Context) (secret, salt string, err error)
	// own is the key of this process, for as long as there is no shared one.
	own cipher.AEAD

	mu  sync.Mutex // guards key
	key cipher.AEAD
}

func newTokens(logins *access.Logins, shared func(context.Context) (secret, salt string, err error)) *tokens {
	key := make([]byte, keyBytes)
	rand.Read(key)
	return &tokens{logins: logins, shared: shared, own: newCipher(key)}
}

// ServeHTTP answers a request for a token (RFC 6749, section 4.4), or for the next one (RFC 8693).
func (t *tokens) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code, why string) {
		respond(w, status, map[string]string{"error": code, "error_description": why})
	}

	body, err := service.ReadBody(r, maxFormBytes)
	form, formErr := url.ParseQuery(string(body))
	if err != nil || formErr != nil {
		refuse(http.StatusBadRequest, "invalid_request",
			fmt.Sprintf("The body must be a form of at most %d KiB.", maxFormBytes>>10))
		return
	}
	if grant := form.Get("grant_type"); grant != grantPassword && grant != grantExchange {
		refuse(http.StatusBadRequest, "unsupported_grant_type", "Use "+grantPassword+", with a user's name and password.")
		return
	}

	token, err := t.issue(r, form)
	switch {
	case errors.Is(err, access.ErrNoCredentials), errors.Is(err, access.ErrRejected):
		refuse(http.StatusUnauthorized, "invalid_client", err.Error())
	case err != nil:
		refuse(http.StatusServiceUnavailable, "temporarily_unavailable", "The brokers cannot check the login now.")
	default:
		respond(w, http.StatusOK, map[string]any{
			"access_token":      token,
			"token_type":        "bearer",
			"expires_in":        int(tokenLifetime.Seconds()),
			"issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
		})
	}
}

// authenticate identifies a request's caller by a catalog token or any login that the listener accepts. It returns nil
// if the listener has no logins.
func (t *tokens) authenticate(r *http.Request) (*access.Caller, error) {
	if t.logins == nil {
		return nil, nil
	}

	kind, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "bearer") || !strings.HasPrefix(token, tokenMark) {
		return t.logins.Authenticate(r)
	}

	name, password, err := t.open(r.Context(), token)
	if err != nil {
		return nil, err
	}
	return t.logins.Password(r.Context(), name, password)
}

// issue returns a new token. Java's client renews one by an exchange without the password, and stops renewing if that is refused.
func (t *tokens) issue(r *http.Request, form url.Values) (token string, err error) {
	if t.logins == nil { // readers that are set up with a login still work
		return "anonymous", nil
	}

	name, password, isBasic := r.BasicAuth()
	switch {
	case isBasic:
	case form.Get("grant_type") == grantExchange:
		if name, password, err = t.open(r.Context(), form.Get("subject_token")); err != nil {
			return "", err
		}
	default:
		name, password = form.Get("client_id"), form.Get("client_secret")
	}

	if _, err := t.logins.Password(r.Context(), name, password); err != nil {
		return "", err
	}
	return t.seal(r.Context(), name, password)
}

func (t *tokens) seal(ctx context.Context, name, password string) (string, error) {
	key, err := t.currentKey(ctx)
	if err != nil {
		return "", err
	}

	plain := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(tokenLifetime).Unix()))
	plain = append(plain, name+":"+password...) // Password refuses a name with a colon
	return tokenMark + base64.RawURLEncoding.EncodeToString(key.Seal(nil, nil, plain, []byte(tokenMark))), nil
}

func (t *tokens) open(ctx context.Context, token string) (name, password string, err error) {
	sealed, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, tokenMark))
	if err != nil {
		return "", "", errToken
	}

	plain, err := t.own.Open(nil, nil, sealed, []byte(tokenMark))
	if err != nil {
		key, err := t.currentKey(ctx)
		if err != nil {
			return "", "", err
		}
		if plain, err = key.Open(nil, nil, sealed, []byte(tokenMark)); err != nil {
			return "", "", errToken
		}
	}

	const expiryBytes = 8
	if time.Now().Unix() >= int64(binary.BigEndian.Uint64(plain)) {
		return "", "", errToken
	}
	name, password, _ = strings.Cut(string(plain[expiryBytes:]), ":")
	return name, password, nil
}

// currentKey returns the key of all workers, or else this one's. A user could test guesses of the secret against a token. The
// salt, which readers do not know, and the rounds prevent that.
func (t *tokens) currentKey(ctx context.Context) (cipher.AEAD, error) {
	t.mu.Lock()
	known := t.key
	t.mu.Unlock()
	if known != nil {
		return known, nil
	}

	secret, salt, err := t.shared(ctx)
	if err != nil || secret == "" || salt == "" {
		return t.own, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.key == nil {
		key, err := pbkdf2.Key(sha256.New, secret, []byte(tokenMark+salt), keyRounds, keyBytes)
		if err != nil {
			return nil, err
		}
		t.key = newCipher(key)
	}
	return t.key, nil
}

func newCipher(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(fmt.Sprintf("rest: a key of %d bytes: %v", len(key), err))
	}

	aead, _ := cipher.NewGCMWithRandomNonce(block) // it takes any block of AES
	return aead
}
