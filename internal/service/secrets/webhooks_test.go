package secrets

import "testing"

func TestAWebAddressShowsOnlyItsHost(t *testing.T) {
	const token = "x7Kq2LmP9aZt4VbN8cRw"

	for _, c := range []struct{ key, value, want string }{
		{"http.url", "https://hooks.example/services/T/B/SECRET", "https://hooks.example/[hidden]"},
		{"http.url", "HTTP://[::1]:80/a,b/c@d e?f=g", "HTTP://[::1]:80/[hidden]"},
		{"http.url", "https://me:a/b@hooks.example/SECRET?token=1", "https://me:[hidden]@hooks.example/[hidden]"},
		{"http.url", "https://${file:/etc/a:host}/SECRET/${env:CHANNEL}", "https://${file:/etc/a:host}/[hidden]"},
		{"http.url", "https://hooks.example?key=" + token, "https://hooks.example[hidden]"},
		{"urls", "http://one/a, http://two/,http://three/b", "http://one/[hidden], http://two/,http://three/[hidden]"},
		{"slack.webhook", "https://hooks.example/SECRET", "https://hooks.example/[hidden]"},
		{"camel.sink.url", "slack:#a?webhookUrl=https://h.example/SECRET", "slack:#a?webhookUrl=https://h.example/[hidden]"},

		{"http.url", "https://hooks.example/", ""},
		{"http.url", "https://hooks.example/[hidden]", ""},
		{"http.url", "https://hooks.example/${file:/etc/hook:path}", ""},
		{"http.url", "https://hooks.example/${topic}/${key}?pretty=true", ""},
		{"value.converter.schema.registry.url", "https://registry.example/apis/ccompat/v7", ""},
		{"oauth2.token.url", "https://login.example/oauth2/token", ""},
		{"connection.url", "jdbc:clickhouse:http://db.example/sales", ""},
		{"query", "SELECT * FROM visits WHERE page = 'https://shop.example/cart'", ""},
	} {
		if c.want == "" {
			c.want = c.value
		}
		if got := Redact(c.key, c.value); got != c.want {
			t.Errorf("%s=%s is shown as %s, want %s", c.key, c.value, got, c.want)
		}
	}
}

func TestMessagesLackTheirWebhooksPath(t *testing.T) {
	const token = "x7Kq2LmP9aZt4VbN8cRw"

	for _, c := range []struct{ url, message, want string }{
		{"https://h.example/services/T/B/SECRET", "POST https://h.example/services/T/B/SECRET", "POST https://h.example/[hidden]"},
		{"https://h.example/services/SECRET?a=1", "Cannot POST /services/SECRET in services", "Cannot POST /[hidden] in services"},
		{"https://h.example/hook/SECRET/${key}", "no route /hook/SECRET/42", "no route /[hidden]42"},
		{"https://h.example/hook/SE%20CRET", "no route /hook/SE CRET", "no route /[hidden]"},
		{"https://h.example/hook/" + token, "unknown token " + token, "unknown token [hidden]"},
		{"https://h.example/hook/T0/secret", `no route \/hook\/T0\/secret`, `no route \/[hidden]`},
		{"https://h.example/hook/secret?k=v", "no route %2Fhook%2Fsecret%3Fk%3Dv", "no route %2F[hidden]"},
		{"https://h.example/hook/secret", "no route &#x2F;hook&#x2F;secret", "no route &#x2F;[hidden]"},
		{"https://h.example/Customers/a1b2c3d4", "Customers lacks a1b2c3d4", "Customers lacks [hidden]"},
		{"https://h.example/orders", "topic orders: no route /orders", "topic orders: no route [hidden]"},
		{"https://api.example/api", "POST to https://api.example", "POST to https://api.example"},
		{"https://h.example/[hidden]", "POST https://h.example/[hidden]", "POST https://h.example/[hidden]"},
	} {
		got := NewScrubber(In("http.url", c.url)).Scrub(c.message)
		if got != c.want {
			t.Errorf("with %s, got %q, want %q", c.url, got, c.want)
		}
	}
}
