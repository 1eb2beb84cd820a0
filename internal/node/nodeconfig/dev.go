package nodeconfig

import (
	"fmt"
	"strings"
)

// Dev returns the Config for klamm dev: a single node for clients on this machine, which listens on listen
// (host:port, such as localhost:9092) and keeps its data in dir. The listener has the protocol PLAINTEXT unless listen
// begins with another one, as in SASL_SSL://localhost:9092.
func Dev(dir, listen string, overrides []string) (Config, error) {
	protocol, addr, ok := strings.Cut(listen, "://")
	if !ok {
		protocol, addr = plaintext, listen
	}
	l, err := parseListener(protocol + "://" + addr)
	if err != nil {
		return Config{}, fmt.Errorf("--listen %s: %s", addr, strings.ReplaceAll(err.Error(), protocol+"://", ""))
	}
	if _, local := bindHosts(l.host); !local {
		return Config{}, fmt.Errorf("--listen %s: klamm dev only serves this machine; use localhost:%d, or klamm init --secure --host NAME and klamm server for other machines", addr, l.port)
	}
	if strings.Contains(dir, ",") {
		return Config{}, fmt.Errorf("--data-dir %s: choose a path without a comma, as commas separate directories in Kafka's format", dir)
	}
	host := l.host
	if host == "" {
		host = "localhost"
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	base := []string{
		"node.id=1",
		"process.roles=broker,controller",
		fmt.Sprintf("listeners=%s://%s:%d", l.name, host, l.port),
		"log.dirs=" + dir,
		"group.initial.rebalance.delay.ms=0",
		"group.streams.initial.rebalance.delay.ms=0",
	}
	cfg, err := Read(Source{File: "klamm dev", Overrides: append(base, overrides...)})
	if err != nil {
		return Config{}, err
	}
	cfg.AdminOptional = true
	return cfg, nil
}
