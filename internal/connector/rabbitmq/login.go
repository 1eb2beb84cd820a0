package rabbitmq

import amqp "github.com/rabbitmq/amqp091-go"

// login is the mechanism PLAIN. It also asks the server to say so if it refuses the credentials. The server would otherwise
// hang up without a word, as one does that fails or restarts during the handshake.
type login struct {
	amqp.PlainAuth
	properties amqp.Table // of the connection
}

// Response implements amqp.Authentication. The library replaces the capabilities in the properties with its own, and
// then calls nothing else before it sends them. A test fails if another version of it does not.
func (l *login) Response() string {
	if capabilities, ok := l.properties["capabilities"].(amqp.Table); ok {
		capabilities["authentication_failure_close"] = true
	}
	return l.PlainAuth.Response()
}
